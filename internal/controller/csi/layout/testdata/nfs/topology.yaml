# as base
