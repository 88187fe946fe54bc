package osdkey

import "github.com/castellan-storage/castellan/internal/names"

// Needed returns the data PVC whose key an OSD needs to start, given the labels of its Deployment. It
// returns "" unless the OSD is encrypted and on PVCs.
func Needed(labels map[string]string) string {
	if labels["encrypted"] != "true" {
		return ""
	}
	return labels[names.PVCLabel]
}
