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

// CheckPods returns a terminal error for the first field of a spec that the settings refuse because it
// gives access to nodes: an image, a host path or a probe's command. It finds them by name and type, so a
// new field is covered.
func CheckPods(s settings.Children, spec any) error {
	if !s.Restricted {
		return nil
	}
	return checkField(strings.Fields(strings.ReplaceAll(s.AllowedImages, ",", " ")), "spec", reflect.ValueOf(spec))
}

func checkField(allowed []string, path string, value reflect.Value) error {
	const refused = "is refused by the operator setting CASTELLAN_RESTRICT_CHILD_PODS; remove it"
	value = reflect.Indirect(value)
	switch value.Kind() {
	case reflect.String:
		isImage := strings.HasSuffix(strings.ToLower(path), "image")
		if isImage && value.String() != "" && !slices.Contains(allowed, value.String()) {
			return kit.Terminal(path, "%q %s, or add it to CASTELLAN_ALLOWED_CHILD_IMAGES", value.String(), refused)
		}
	case reflect.Slice:
		for i := range value.Len() {
			if err := checkField(allowed, fmt.Sprintf("%s[%d]", path, i), value.Index(i)); err != nil {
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
			name, _, _ := strings.Cut(value.Type().Field(i).Tag.Get("json"), ",")
			if err := checkField(allowed, strings.TrimSuffix(path+"."+name, "."), value.Field(i)); err != nil {
				return err
			}
		}
	}
	return nil
}
