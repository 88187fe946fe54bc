package capacity

import cephosd "github.com/castellan-storage/castellan/internal/ceph/osd"

// Shortage says that a pool needs more failure domains than the CRUSH map has, so that waiting cannot make it clean.
type Shortage struct {
	// Domain is the CRUSH type, such as "host".
	Domain       string
	Needed, Have int
}

// Shortage reports whether a pool lacks failure domains. OSDs that are down or out count, because they may return.
// It needs only the model's Map, Tree and Rules.
func (c Model) Shortage(pool cephosd.Pool) (Shortage, bool) {
	c = c.indexed()
	for _, spread := range c.spreads(pool) {
		domains := map[string]bool{}
		for _, osd := range c.Map.OSDs {
			if domain := c.domainOf(osd.ID, spread.root, spread.class, spread.domain); domain != "" {
				domains[domain] = true
			}
		}

		if len(domains) < spread.copies && !spread.movable {
			return Shortage{Domain: spread.domain, Needed: spread.copies, Have: len(domains)}, true
		}
	}
	return Shortage{}, false
}
