package names

import "slices"

// IsRetired reports whether an earlier release has reported a condition of this type, and this one does not. Nothing else tells
// such a condition from that of another controller. A type that leaves conditions.go belongs in this list for good.
func IsRetired(conditionType string) bool {
	return slices.Contains([]string{"FieldsIgnored", "PoolSettingsIgnored", "Warning"}, conditionType)
}

// IsReported reports whether this release has a condition or a component of this name.
func IsReported(name string) bool {
	return slices.Contains(Components(), name) || slices.ContainsFunc(conditions, func(c condition) bool { return c.name == name })
}
