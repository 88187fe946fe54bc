package operator

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/castellan-storage/castellan/internal/plugin"
)

// Versions are those of the two programs.
type Versions struct {
	Plugin   string `json:"plugin"`
	Operator string `json:"operator"`
}

// Render writes the versions as text.
func (v Versions) Render(out io.Writer) error {
	_, err := fmt.Fprintf(out, "plugin: %s\noperator: %s\n", v.Plugin, v.Operator)
	return err
}

// ReadVersions asks the running operator for its version.
func ReadVersions(ctx context.Context, p *plugin.Plugin, w plugin.Target, own string) (Versions, error) {
	d, err := p.OperatorDeployment(ctx, w)
	if err != nil {
		return Versions{}, err
	}
	var out strings.Builder
	pod, err := p.OperatorPod(ctx, d.Namespace)
	if err == nil {
		err = p.Exec(ctx, pod, plugin.OperatorName, []string{"castellan", "version"}, plugin.Streams{Out: &out})
	}
	return Versions{own, strings.TrimSpace(out.String())}, err
}
