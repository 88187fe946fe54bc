//go:build lab

package e2e

func blockRecipes() []recipe {
	return []recipe{
		{link: "guides/block-storage.md#give-a-pod-a-volume", run: givePodVolume},
	}
}

func givePodVolume(r *reader) {
	r.apply(r.block("kind: PersistentVolumeClaim"))
	r.why("-n shop pvc/data", "No problem found")
}
