package inventory

import (
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/node/wire"
	"github.com/castellan-storage/castellan/internal/osd/reports"
)

// Parser builds rows. It caches the records that it has parsed, for all controllers of a process.
//
// A cached result is reused only for exactly the same text, so it is never staler than the object that is passed in. Unlike
// kit.Memo, the cache is therefore safe for the live check before a destructive step. The zero value is usable, and a nil
// Parser caches nothing.
type Parser struct {
	mu sync.Mutex
	// The cache has two generations. recent holds the results used since the time rotated, and older those of the period
	// before. Each rotation drops older, so the results of deleted objects go away.
	recent, older map[source]*parsed
	rotated       time.Time
	parses        int
}

// keepUnused is how long a result is kept at least after its last use. The OSD controller uses all once a minute.
const keepUnused = 10 * time.Minute

// source names a node's report or an OSD's Deployment.
type source struct {
	namespace, name string
	isReport        bool
}

// parsed is the result for one text.
type parsed struct {
	text    string
	records []reports.Record
	err     error
}

// Parses returns how many reports and annotations p has parsed.
func (p *Parser) Parses() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.parses
}

// report is reports.Records with the cache.
func (p *Parser) report(cm *corev1.ConfigMap) ([]reports.Record, error) {
	from := source{namespace: cm.Namespace, name: cm.Name, isReport: true}
	return p.parse(from, cm.Data[reports.OSDsKey], func() ([]reports.Record, error) { return reports.Records(cm) })
}

// annotation returns the OSD of reports.OnDeployment, which is zero if there is no readable record.
func (p *Parser) annotation(deployment *appsv1.Deployment) wire.OSD {
	from := source{namespace: deployment.Namespace, name: deployment.Name}
	records, _ := p.parse(from, deployment.Annotations[names.OSDRecordAnnotation], func() ([]reports.Record, error) {
		r, _ := reports.OnDeployment(deployment)
		return []reports.Record{r}, nil
	})
	return records[0].OSD // the rest of the record depends on more than the text
}

// parse returns the result of decode, which it calls only if the text is new. It holds no lock meanwhile.
func (p *Parser) parse(from source, text string, decode func() ([]reports.Record, error)) ([]reports.Record, error) {
	if p == nil {
		return decode()
	}

	if known := p.lookup(from, time.Now()); known != nil && known.text == text {
		return known.records, known.err
	}

	records, err := decode()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.parses++
	p.recent[from] = &parsed{text: text, records: records, err: err}
	return records, err
}

// lookup returns the latest result for an object, or nil, and marks it as used. It also rotates the generations when due.
func (p *Parser) lookup(from source, now time.Time) *parsed {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.recent == nil || now.Sub(p.rotated) >= keepUnused {
		p.older = p.recent
		p.recent = map[source]*parsed{}
		p.rotated = now
	}

	if known := p.older[from]; known != nil {
		delete(p.older, from)
		p.recent[from] = known
	}
	return p.recent[from]
}
