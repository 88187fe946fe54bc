package confirm

// Need is a set of preconditions. Every set also requires the same Deployment, with the same saved
// state.
type Need uint64

// The preconditions. Those about a set hold for an OSD that has none, except LossAccepted.
const (
	Requested    Need = 1 << iota // the request is accepted and still valid
	Withdrawn                     // the request is no longer valid
	Discarded                     // the user has confirmed that the OSD will not return
	Disposable                    // the OSD was drained before it was destroyed, and the user does not keep its PVCs
	ScaledDown                    // the Deployment has no replicas
	NoPods                        // no pod of any owner has the OSD's id
	NoSecondPod                   // NoPods, unless the Deployment is scaled up already
	AnyState                      // the saved state may be the one kept after handover
	OfNewOSD                      // Precondition.UUID is the uuid saved at handover
	OfAttempt                     // Precondition.UUID is that of a failed attempt, which is not saved
	CryptClosed                   // if encrypted, the node has just confirmed that no mapping is open
	DeviceLost                    // the node has just confirmed that, and that the metadata device is lost
	NoScan                        // no device scan, which could take a blank disk, runs on the node
	NoPrepareJob                  // no prepare Job of the OSD is running or has finished unobserved
	NodeAbsent                    // if Precondition.NodeGone is set, the Node has not reappeared

	Intact    // the OSD exists, is not destroyed and has Precondition.UUID
	Out       // it is out
	Down      // it is down
	NeverRan  // it has the flag "new"
	Destroyed // it exists and is destroyed
	Vacant    // it is destroyed or does not exist
	Absent    // it does not exist
	Recreated // its id has another uuid
	UUIDGone  // no OSD of any id has Precondition.UUID
	Safe      // Ceph reports it safe to destroy, also together with its set
	Empty     // Ceph reports it safe to destroy, or the OSD map proves that it has no data
	Turn      // there is capacity to drain it after the OSDs ahead in the queue

	SetJoined    // all intact siblings are in the set and still requested
	SetOut       // SetJoined, and they are out
	SetStopped   // SetJoined, and they are down, scaled down and without pods
	SetFailed    // SetJoined, and they are recorded as failed
	SetSafe      // with Safe: they are safe to destroy too
	SetDestroyed // no sibling is intact
	LossAccepted // data loss is accepted, the metadata device is dead and recovery has ended

	// Stopped means that no daemon of the OSD runs or is about to start.
	Stopped = ScaledDown | NoPods

	ofOSDMap = Intact | Out | Down | NeverRan | Destroyed | Vacant | Absent | Recreated | UUIDGone | Safe | Empty
	ofSet    = SetJoined | SetOut | SetStopped | SetFailed | SetDestroyed | LossAccepted
)

// needs reports whether any of the given preconditions is required.
func (s Precondition) needs(n Need) bool { return s.Needs&n != 0 }
