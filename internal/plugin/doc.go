// Package plugin holds what the commands of kubectl castellan share: finding the cluster and its operator, waiting,
// confirming and printing. Each command is in the subpackage of its name, and its flags are in package commands.
//
// Every request carries the caller's credentials. Ceph is reached through the operator's pod; see
// package remote. Decisions are left to the operator: the plugin rejects a request only if the
// operator would, or if the result could not be undone. It reads what the operator has decided from the
// status and from annotations, and imports nothing from internal/controller.
package plugin
