// Package plugin implements kubectl castellan: it requests and follows OSD disk replacements,
// shows cluster status, pairs clusters for mirroring, and resolves the destination of a replicated volume.
//
// It only writes what a user could set by hand and only displays API objects. It never
// contacts Ceph or nodes, and leaves decisions to the operator. It rejects a request only if the
// operator would, or if the result could not be undone.
package plugin
