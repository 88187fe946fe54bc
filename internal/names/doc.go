// Package names declares the names that are stored in API objects and so can never change: condition
// types, and the keys of annotations, labels and finalizers. It imports nothing of ours but the API types.
//
// "make generate" builds docs/reference/conditions.md, docs/reference/annotations.md and zz_generated.go
// from the doc comments of the constants. The last line of each comment has these markers:
//
//	+on=        the objects that carry it
//	+setBy=     for a key: user, operator, plugin or chart, or several of them
//	+polarity=  for a condition: healthy if False is a problem, problem if True is one, info if neither is
//	+cluster=   for a condition of a CephCluster: required, optional or degrades; see Role
//	+see=       optionally, a page below docs/
//
// Times in annotations are in RFC 3339.
package names
