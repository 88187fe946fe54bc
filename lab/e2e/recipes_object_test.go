//go:build lab

package e2e

func objectRecipes() []recipe {
	return []recipe{}
}
