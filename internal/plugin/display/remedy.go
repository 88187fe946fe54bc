package display

import (
	"cmp"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
)

// Remedy writes the steps of a remedy. Each step begins a line, and each command is whole on a line of its own.
func (p Page) Remedy(steps []cephv1.Step) {
	for _, step := range steps {
		switch {
		case step.Command != "":
			p.Text(cmp.Or(step.Text, "run") + ":")
			p.Command(step.Command)
		case step.Text != "":
			p.Text(step.Text)
		}
		if step.Guide != "" {
			p.Text("see " + step.Guide)
		}
	}
}
