package operator

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Versions are those of the two programs. Operator is "" if it is unknown.
type Versions struct {
	Plugin   string `json:"plugin"`
	Operator string `json:"operator"`
}

// Render writes the versions as text.
func (v Versions) Render(out io.Writer) error {
	_, err := fmt.Fprintf(out, "plugin: %s\noperator: %s\n", v.Plugin, cmp.Or(v.Operator, "unknown"))
	return err
}

// Version asks the running operator for its version.
func Version(ctx context.Context, p *plugin.Plugin, target plugin.Target) (string, error) {
	d, err := p.OperatorDeployment(ctx, target)
	if err != nil {
		return "", err
	}
	pod, err := p.OperatorPod(ctx, d.Namespace)
	if err != nil {
		return "", err
	}

	var out strings.Builder
	if err := p.Exec(ctx, pod, plugin.OperatorName, []string{"castellan", "version"}, plugin.Streams{Out: &out}); err != nil {
		return "", fmt.Errorf("asking the operator for its version: %w", err)
	}
	return strings.TrimSpace(out.String()), nil
}
