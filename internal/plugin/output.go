package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"
	"sigs.k8s.io/yaml"

	"github.com/castellan-storage/castellan/internal/kube/cli"
	"github.com/castellan-storage/castellan/internal/plugin/display"
	"github.com/castellan-storage/castellan/internal/progress"
)

// Format is the value of -o: "json", "yaml", or "text" or "wide" for people. "" means "text". It implements pflag.Value.
type Format string

// String implements pflag.Value.
func (f *Format) String() string { return string(*f) }

// Type implements pflag.Value.
func (*Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(value string) error {
	if !slices.Contains([]string{"text", "wide", "json", "yaml"}, value) {
		return errors.New("expected text, wide, json or yaml")
	}
	*f = Format(value)
	return nil
}

// Result is what a command prints. If it also has a method Err, that decides whether the command fails.
type Result interface{ Render(io.Writer) error }

// Print writes r in the format. It then returns r's own error, if it has one.
func (f *Format) Print(out io.Writer, r Result) (err error) {
	switch *f {
	case "json":
		enc := json.NewEncoder(out)
		enc.SetIndent("", "  ")
		enc.SetEscapeHTML(false)
		err = enc.Encode(r)
	case "yaml":
		err = PrintYAML(out, r)
	case "wide":
		screen := *display.Open(out)
		screen.Wide = true
		err = render(&screen, r)
	default:
		err = render(out, r)
	}

	if verdict, ok := r.(interface{ Err() error }); ok && err == nil {
		return verdict.Err()
	}
	return err
}

// render writes a result as text. It wraps the lines of an Outcome, which cannot do that itself because package cli
// must not import package display.
func render(out io.Writer, r Result) error {
	outcome, isOutcome := r.(Outcome)
	if !isOutcome {
		return r.Render(out)
	}

	var text strings.Builder
	if err := outcome.Render(&text); err != nil {
		return err
	}
	return display.WriteLines(out, strings.TrimSuffix(text.String(), "\n"))
}

// PrintYAML writes v as YAML.
func PrintYAML(out io.Writer, v any) error {
	data, err := yaml.Marshal(v)
	if err != nil {
		return err
	}

	_, err = out.Write(data)
	return err
}

// Progress writes a line to standard error.
func (p *Plugin) Progress(format string, args ...any) {
	if p.Err != nil {
		_ = display.WriteLines(p.Err, fmt.Sprintf(format, args...))
	}
}

// ShowProgress returns a context whose long work is printed: first after two seconds, and then every five. format has a %d for
// the items that are done, and one for their total.
func (p *Plugin) ShowProgress(ctx context.Context, format string) context.Context {
	began := time.Now()
	sometimes := rate.Sometimes{Interval: 5 * time.Second}
	return progress.To(ctx, func(count progress.Count) {
		if count.Done < count.Total && time.Since(began) >= 2*time.Second {
			sometimes.Do(func() { p.Progress(format, count.Done, count.Total) })
		}
	})
}

// Outcome is the result of a command that changes something.
type Outcome = cli.Outcome

// Done returns an Outcome with a message and no notes.
func Done(format string, args ...any) Outcome { return cli.Done(format, args...) }

// OneLine puts untrusted text on one line, so that it cannot forge a row or column of the output.
func OneLine(s string) string { return cli.OneLine(s) }
