package plugin

// Group collects items by a key, which keyOf returns for an item's index. The groups are in the order of their first items.
func Group[T any](items []T, keyOf func(i int) string) (groups [][]T) {
	position := map[string]int{}
	for i, item := range items {
		key := keyOf(i)
		if _, found := position[key]; !found {
			position[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[position[key]] = append(groups[position[key]], item)
	}
	return groups
}
