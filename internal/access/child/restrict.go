package child

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/settings"
)

// CheckPods enforces the setting CASTELLAN_RESTRICT_CHILD_PODS. It returns a terminal error for the first field of spec that
// would give access to nodes: an image that is not allowed, a host path or a probe's command. It finds these fields by
// reflection, by their names and types, so a field that is added to the API is covered too.
func CheckPods(s settings.Children, spec any) error {
	if !s.Restricted {
		return nil
	}
	allowedImages := strings.Fields(strings.ReplaceAll(s.AllowedImages, ",", " "))
	return checkField(allowedImages, "spec", reflect.ValueOf(spec))
}

// checkField checks value and everything below it. path is its JSON path, for the error.
func checkField(allowedImages []string, path string, value reflect.Value) error {
	const refused = "is refused by the operator setting CASTELLAN_RESTRICT_CHILD_PODS; remove it"
	value = reflect.Indirect(value)
	switch value.Kind() {
	case reflect.String:
		isImage := strings.HasSuffix(strings.ToLower(path), "image")
		if isImage && value.String() != "" && !slices.Contains(allowedImages, value.String()) {
			return kit.Terminal(path, "%q %s, or add it to CASTELLAN_ALLOWED_CHILD_IMAGES", value.String(), refused)
		}
	case reflect.Slice:
		for i := range value.Len() {
			if err := checkField(allowedImages, fmt.Sprintf("%s[%d]", path, i), value.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Struct:
		switch value.Type() {
		case reflect.TypeFor[corev1.HostPathVolumeSource]():
			return kit.Terminal(path, refused+" together with its mount, or use another kind of volume")
		case reflect.TypeFor[corev1.ExecAction]():
			return kit.Terminal(path, refused)
		}

		for i := range value.NumField() {
			// An inlined struct has no JSON name, and adds nothing to the path.
			name, _, _ := strings.Cut(value.Type().Field(i).Tag.Get("json"), ",")
			if err := checkField(allowedImages, strings.TrimSuffix(path+"."+name, "."), value.Field(i)); err != nil {
				return err
			}
		}
	}
	return nil
}
