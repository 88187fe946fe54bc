//go:build lab

package e2e

func clusterRecipes() []recipe {
	return []recipe{}
}
