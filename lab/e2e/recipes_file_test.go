//go:build lab

package e2e

func fileRecipes() []recipe {
	return []recipe{}
}
