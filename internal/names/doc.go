// Package names declares the names that are stored outside the operator and so cannot change: condition
// types, the keys of annotations, labels and finalizers, metrics, and the table of daemon types. It imports
// nothing of ours but the API types.
//
// "make generate" builds zz_generated.go, and the documentation's tables of conditions, keys and metrics,
// from these declarations. The doc comment of each condition and key ends with these markers:
//
//	+on=        the objects that carry it
//	+setBy=     for a key: user, operator, plugin or chart, or several of them
//	+public     for a key that users do not set, but read or remove; it puts the key into the users' reference
//	+polarity=  for a condition: healthy if False is a problem, problem if True is one, info if neither is
//	+cluster=   optionally, for a condition of a CephCluster: degrades; see Degrading
//	+see=       optionally, a page below docs/
//
// The name of a key's constant ends with Annotation or Label. An object with an undeclared key is reported: see UnknownKeys.
// Times in annotations are in RFC 3339.
package names
