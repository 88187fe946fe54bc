// Package deploy gives the kubectl plugin the charts and CRDs, so that it checks an installation against the real ones.
package deploy

import "embed"

// Charts holds the directory charts, without its symbolic links.
//
//go:embed all:charts
var Charts embed.FS

// CRDs holds the directory crds.
//
//go:embed crds/*.yaml
var CRDs embed.FS
