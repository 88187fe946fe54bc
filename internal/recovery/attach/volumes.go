package attach

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/castellan-storage/castellan/internal/ceph/images"
	"github.com/castellan-storage/castellan/internal/csi/provisioned"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// Class is a StorageClass of the cluster, and where it puts volumes.
type Class struct {
	*storagev1.StorageClass
	Place provisioned.Place
}

// Volumes holds the inputs of the plan for the volumes.
type Volumes struct {
	Choices
	Found []provisioned.Volume
	// Classes are the cluster's, and OtherClasses the names of all others.
	Classes      []Class
	OtherClasses sets.Set[string]
	// PVs and PVCs are those of all drivers and namespaces.
	PVs  []corev1.PersistentVolume
	PVCs []corev1.PersistentVolumeClaim
	// Provisioning is true if the CSI drivers create volumes as usual, because no restore holds the claims. The plan then holds no
	// PVC, and attaches a volume only by the user's choice.
	Provisioning bool
}

// volumePlanner builds the Plan of Volumes.
type volumePlanner struct {
	Volumes
	plan Plan
	pvcs map[types.NamespacedName]*corev1.PersistentVolumeClaim
	// pvNames has the names of the existing and the planned PersistentVolumes.
	pvNames sets.Set[string]
	// pvByUUID has the existing PersistentVolumes by the UUID in their volume's name.
	pvByUUID map[string]*corev1.PersistentVolume
	// volumesPerPVC counts the found volumes by their recorded PVC.
	volumesPerPVC map[types.NamespacedName]int
	// strays are the found volumes that may belong to another PVC than the recorded one.
	strays []provisioned.Volume
	// withOldData has the PVCs that get an old volume, and undecided the recorded PVCs of the volumes that get none.
	withOldData sets.Set[types.NamespacedName]
	undecided   []types.NamespacedName
}

// Plan decides which PVC gets each volume that has no PersistentVolume. It fails if Choices.Attach asks for something impossible.
func (v Volumes) Plan() (Plan, error) {
	planner := v.newPlanner()
	if err := planner.planReserved(); err != nil {
		return Plan{}, err
	}

	// The user's choices come first, because they take PVCs that other volumes are recorded for.
	var unchosen []provisioned.Volume
	for _, volume := range planner.volumesWithoutPV() {
		owner, chosen := v.Attach[volume.Name]
		if !chosen {
			unchosen = append(unchosen, volume)
			continue
		}
		if why := planner.whyImpossible(volume, owner); why != "" {
			return Plan{}, fmt.Errorf("PVC %s cannot get %s: %s", owner, volume.Name, why)
		}
		planner.attach(volume, owner)
	}

	// The volumes of one PVC are shown together, the oldest first.
	slices.SortStableFunc(unchosen, func(a, b provisioned.Volume) int {
		return cmp.Or(compareKeys(a.Claim(), b.Claim()), a.Created.Compare(b.Created))
	})
	for _, volume := range unchosen {
		if slices.ContainsFunc(planner.Skip, volume.IsAt) {
			continue
		}
		if why := planner.whyUndecided(volume); why != "" {
			planner.undecided = append(planner.undecided, volume.Claim())
			planner.addRow(Undecided, volume.Claim(), volume, why)
			continue
		}
		planner.attach(volume, volume.Claim())
	}

	planner.planOtherPVCs()
	return planner.plan, nil
}

// ForRemoval returns a PersistentVolume that makes the CSI driver delete a volume. The volume must have no other PersistentVolume.
// Kubernetes releases the new one at once, because no PVC has the UID in its claimRef, and its reclaim policy is Delete.
func (v Volumes) ForRemoval(volume provisioned.Volume) (*corev1.PersistentVolume, error) {
	if len(v.classesFor(volume)) == 0 {
		return nil, fmt.Errorf("%s cannot be removed: %s", volume, noClass)
	}

	// The class may name the Secrets after the PVC.
	recorded := volume.Claim()
	owner := types.NamespacedName{Namespace: cmp.Or(recorded.Namespace, corev1.NamespaceDefault), Name: cmp.Or(recorded.Name, "unknown")}

	pv := newPV(v.newPlanner().nameFor(volume), volume, v.chooseClass(volume, nil), owner, nil)
	pv.Spec.ClaimRef.UID = types.UID(provisioned.UUIDOf(volume.Name))
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	return pv, nil
}

// WithoutPV returns the found volumes that have no PersistentVolume, and are not being provisioned.
func (v Volumes) WithoutPV() []provisioned.Volume { return v.newPlanner().volumesWithoutPV() }

// Settled returns the UUIDs of the volumes whose PersistentVolumes the drivers or a backup have created. Their PVCs are known, so
// the caller need not read their records from Ceph.
func (v Volumes) Settled() (uuids []string) {
	for i := range v.PVs {
		pv := &v.PVs[i]
		if !IsStatic(pv) && pv.Labels[names.RestoredLabel] == "" {
			uuids = append(uuids, provisioned.UUIDOf(pv.Spec.CSI.VolumeHandle))
		}
	}
	return uuids
}

func (v Volumes) newPlanner() *volumePlanner {
	planner := &volumePlanner{
		Volumes: v, plan: Plan{Pins: map[types.NamespacedName]string{}},
		pvcs: map[types.NamespacedName]*corev1.PersistentVolumeClaim{}, pvByUUID: map[string]*corev1.PersistentVolume{},
		pvNames: sets.New[string](), volumesPerPVC: map[types.NamespacedName]int{}, withOldData: sets.New[types.NamespacedName](),
	}
	for i := range v.PVCs {
		planner.pvcs[client.ObjectKeyFromObject(&v.PVCs[i])] = &v.PVCs[i]
	}

	found := map[string]provisioned.Volume{}
	for _, volume := range v.Found {
		found[uuidOf(volume)] = volume
		planner.volumesPerPVC[volume.Claim()]++
	}

	for i := range v.PVs {
		pv := &v.PVs[i]
		planner.pvNames.Insert(pv.Name)
		// A static PersistentVolume has the image's name as its handle, or the subvolume's in its path.
		for _, uuid := range volumes.UUIDs(pv.Spec.PersistentVolumeSource.String()) {
			if !onlyShares(pv, found[uuid]) {
				planner.pvByUUID[uuid] = pv
			}
		}
	}

	planner.strays = slices.DeleteFunc(slices.Clone(v.Found), planner.isAccountedFor)
	return planner
}

// isAccountedFor reports whether it is clear which PVC a volume belongs to, so that it cannot be another PVC's. A PersistentVolume
// that this package has created is no proof: the user may have attached the volume to some PVC only to look inside.
func (p *volumePlanner) isAccountedFor(volume provisioned.Volume) bool {
	pv := p.pvByUUID[uuidOf(volume)]
	if pv != nil && pv.Labels[names.RestoredLabel] == "" {
		return true
	}

	// Otherwise the record must lead to a PVC that no other volume is recorded for, and that an undelete has not created.
	pvc := p.pvcs[volume.Claim()]
	if pvc == nil || pvc.Annotations[names.UndeletedFromAnnotation] != "" || p.volumesPerPVC[volume.Claim()] > 1 {
		return false
	}
	hasThisVolume := pv != nil && pvc.Spec.VolumeName == pv.Name
	return hasThisVolume || p.isPending(pvc)
}

// IsStatic reports whether a PersistentVolume was written by hand for data that the driver does not manage.
func IsStatic(pv *corev1.PersistentVolume) bool {
	return pv.Spec.CSI == nil || pv.Spec.CSI.VolumeAttributes["staticVolume"] == "true"
}

func uuidOf(volume provisioned.Volume) string { return provisioned.UUIDOf(volume.Name) }

// volumesWithoutPV returns the found volumes that have no PersistentVolume. It leaves out those that the driver is provisioning
// right now, whose requested name has the UID of an existing PVC. A PVC that has lost its PersistentVolume is not provisioned again.
func (p *volumePlanner) volumesWithoutPV() []provisioned.Volume {
	requests := sets.New[string]()
	for _, pvc := range p.pvcs {
		if pvc.Status.Phase != corev1.ClaimLost {
			requests.Insert("pvc-" + string(pvc.UID))
		}
	}
	return slices.DeleteFunc(slices.Clone(p.Found), func(volume provisioned.Volume) bool {
		return p.pvByUUID[uuidOf(volume)] != nil || requests.Has(volume.Request)
	})
}

// planReserved adds a row for each PersistentVolume that is reserved for a PVC and not bound yet, as after an earlier run. It pins
// the PVC if that is pending. It fails if the user wants another PVC for a volume that has a PersistentVolume.
func (p *volumePlanner) planReserved() error {
	for _, volume := range p.Found {
		pv := p.pvByUUID[uuidOf(volume)]
		if pv == nil {
			continue
		}

		ref := ptr.Deref(pv.Spec.ClaimRef, corev1.ObjectReference{})
		owner := types.NamespacedName{Namespace: ref.Namespace, Name: ref.Name}
		if chosen, ok := p.Attach[volume.Name]; ok && chosen != owner {
			return fmt.Errorf("%s has the PersistentVolume %s: once no PVC is bound to that, give it to another with `volume undelete`", volume.Name, pv.Name)
		}

		if !volumes.Reserved(pv) {
			continue
		}

		pvc := p.pvcs[owner]
		p.withOldData.Insert(owner)
		switch {
		case pvc == nil:
			p.addRow(Reserve, owner, volume, forModes(pv))
		case pvc.Spec.VolumeName == "":
			p.plan.Pins[owner] = pv.Name
			p.addRow(Attach, owner, volume, "")
		case pvc.Spec.VolumeName != pv.Name:
			p.addRow(Reserve, owner, volume, hasOtherVolume)
		}
	}
	return nil
}

const (
	noClass        = "no StorageClass fits the volume, so apply its old one"
	hasOtherVolume = "the PVC has another volume, and gets this one if it is deleted and applied again"
)

// forModes tells the user which volume mode and access modes a PVC needs to bind a reserved PersistentVolume.
func forModes(pv *corev1.PersistentVolume) string {
	return fmt.Sprintf("for a PVC with %s and %s", ptr.Deref(pv.Spec.VolumeMode, corev1.PersistentVolumeFilesystem), pv.Spec.AccessModes)
}

// whyImpossible returns why a PVC, which need not exist, cannot get a volume even by the user's choice, or "".
func (p *volumePlanner) whyImpossible(volume provisioned.Volume, owner types.NamespacedName) string {
	pvc := p.pvcs[owner]
	switch {
	case len(p.classesFor(volume)) == 0:
		return noClass
	case p.withOldData.Has(owner):
		return "the PVC gets another old volume"
	case pvc == nil:
		return ""
	case !isValidName(ptr.Deref(volumes.ClassOf(pvc), "default")) && p.isPending(pvc):
		return "the PVC's StorageClass has an invalid name" // the API server does not check the beta annotation
	}
	return misfit(volume, pvc)
}

func isValidName(name string) bool { return len(validation.IsDNS1123Subdomain(name)) == 0 }

// misfit returns why a PVC would damage or could not use a volume, or "".
func misfit(volume provisioned.Volume, pvc *corev1.PersistentVolumeClaim) string {
	asBlock := ptr.Deref(pvc.Spec.VolumeMode, corev1.PersistentVolumeFilesystem) == corev1.PersistentVolumeBlock
	isImage := volume.Pool != ""
	switch {
	case !isImage && asBlock:
		return "a CephFS volume is no block device"
	case isImage && !asBlock && volume.Content == images.Raw:
		return "the image has data but no known filesystem, and mounting could format it"
	case isImage && !asBlock && slices.Contains(pvc.Spec.AccessModes, corev1.ReadWriteMany):
		return "the filesystem in an RBD image cannot be shared"
	}
	return ""
}

// whyUndecided returns why a volume is not attached to its recorded PVC without the user's choice, or "". A wrong guess would give
// an application other data.
func (p *volumePlanner) whyUndecided(volume provisioned.Volume) string {
	owner := volume.Claim()
	pvc := p.pvcs[owner]

	// The order of the cases matters: AsRecorded overrules only those below it.
	switch {
	case owner.Name == "":
		return "its PVC is not recorded"
	case p.volumesPerPVC[owner] > 1:
		// The newest is not always the right one: an older volume may have been undeleted.
		return fmt.Sprintf("%d volumes have had this PVC", p.volumesPerPVC[owner])
	case pvc != nil && !p.isPending(pvc):
		return "the PVC has another volume or driver"
	case p.whyImpossible(volume, owner) != "":
		return p.whyImpossible(volume, owner)
	case p.AsRecorded:
		return ""

	case pvc == nil:
		return "the PVC does not exist" // it may be late, or the volume may have been bound to another, or discarded
	case p.Provisioning:
		return "the restore has ended"
	case pvc.Spec.VolumeName != "" && pvc.Spec.VolumeName != volume.Request:
		return "the PVC names another volume"
	case !p.hasKindOf(pvc, volume):
		return "the PVC's StorageClass is for another kind of volume"
	case volume.Size > 0 && pvc.Spec.Resources.Requests.Storage().CmpInt64(int64(volume.Size)) > 0:
		return "the PVC asks for more"
	case p.hasRival(pvc, volume):
		return "another volume may have been bound to this PVC later"
	}
	return ""
}

// hasRival reports whether another volume could be a PVC's. The record names the first PVC of a volume, but a populator,
// an undelete and the renaming of a PVC all bind a volume again.
func (p *volumePlanner) hasRival(pvc *corev1.PersistentVolumeClaim, volume provisioned.Volume) bool {
	return slices.ContainsFunc(p.strays, func(other provisioned.Volume) bool {
		fits := p.hasKindOf(pvc, other) && misfit(other, pvc) == ""
		return other.Name != volume.Name && fits && mayOwn(client.ObjectKeyFromObject(pvc), other.Claim())
	})
}

// hasKindOf reports whether a PVC's class makes the same kind of volume, RBD image or CephFS subvolume. An unknown class may make
// either. The pool is not compared, because a class may have been created again with another.
func (p *volumePlanner) hasKindOf(pvc *corev1.PersistentVolumeClaim, volume provisioned.Volume) bool {
	i := slices.IndexFunc(p.Classes, func(c Class) bool { return c.Name == ptr.Deref(volumes.ClassOf(pvc), "") })
	return i < 0 || (p.Classes[i].Place.Filesystem == "") == (volume.Filesystem == "")
}

// nameFor returns the old name of a volume's PersistentVolume if that is free and valid. With any other name, the driver's
// generateOMapInfo no longer updates the volume's record.
func (p *volumePlanner) nameFor(volume provisioned.Volume) string {
	if p.pvNames.Has(volume.Request) || !isValidName(volume.Request) {
		return "pvc-" + uuidOf(volume)
	}
	return volume.Request
}

// attach plans a PersistentVolume that only its owner can bind.
func (p *volumePlanner) attach(volume provisioned.Volume, owner types.NamespacedName) {
	pvc := p.pvcs[owner]
	pending := pvc != nil && p.isPending(pvc)

	// A PVC that names its volume binds no other.
	name := p.nameFor(volume)
	if pending && pvc.Spec.VolumeName != "" {
		name = pvc.Spec.VolumeName
	}

	// If the PVC does not exist yet, a sibling in its StatefulSet shows which modes it will ask for.
	pv := newPV(name, volume, p.chooseClass(volume, pvc), owner, cmp.Or(pvc, p.siblingOf(volume, owner)))

	switch {
	case pending:
		p.plan.Pins[owner] = name
		p.addRow(Attach, owner, volume, "")
	case pvc != nil:
		p.addRow(Reserve, owner, volume, hasOtherVolume)
	default:
		p.addRow(Reserve, owner, volume, forModes(pv))
	}

	p.withOldData.Insert(owner)
	p.pvNames.Insert(name)
	p.plan.Create = append(p.plan.Create, pv)
}

// planOtherPVCs adds the rows of the PVCs that get no old volume, and would be provisioned once the drivers are at work.
func (p *volumePlanner) planOtherPVCs() {
	if p.Provisioning {
		return
	}

	for _, key := range slices.SortedFunc(maps.Keys(p.pvcs), compareKeys) {
		pvc := p.pvcs[key]
		if p.withOldData.Has(key) || !p.isPending(pvc) || pvc.Spec.VolumeName != "" {
			continue
		}

		row := Row{Action: Empty, Claim: key.String(), Detail: "a PVC of " + pvc.Spec.Resources.Requests.Storage().String()}
		if slices.ContainsFunc(p.undecided, func(recorded types.NamespacedName) bool { return mayOwn(key, recorded) }) {
			row.Action = Hold
		}
		p.plan.Rows = append(p.plan.Rows, row)
	}
}

func (p *volumePlanner) addRow(action Action, owner types.NamespacedName, volume provisioned.Volume, detail string) {
	p.plan.Rows = append(p.plan.Rows, Row{
		Action: action, Claim: DescribeClaim(owner), Stored: volume.String(),
		Used: volume.Used, UseUnknown: volume.UseUnknown, Created: volume.Created, Written: volume.Written,
		Detail: strings.TrimSuffix(kit.Bytes(float64(volume.Size))+", "+detail, ", "),
	})
}

// onlyShares reports whether a PersistentVolume was written by hand to let a further PVC mount a subvolume. The subvolume's
// own PVC then still needs a PersistentVolume. An image must never have two, because they could be mounted at once.
func onlyShares(pv *corev1.PersistentVolume, volume provisioned.Volume) bool {
	ref := pv.Spec.ClaimRef
	ofOwner := ref != nil && ref.Namespace == volume.Namespace && ref.Name == volume.PVC
	return volume.Filesystem != "" && IsStatic(pv) && !ofOwner
}

// isPending reports whether a PVC can still get an old volume: it would be provisioned, or names a volume that does not exist.
func (p *volumePlanner) isPending(pvc *corev1.PersistentVolumeClaim) bool {
	// A class that does not exist yet, or is not set yet, may turn out to be the cluster's.
	class := volumes.ClassOf(pvc)
	ofOtherDriver := class != nil && (*class == "" || p.OtherClasses.Has(*class))
	hasVolume := p.pvNames.Has(pvc.Spec.VolumeName) || pvc.Status.Phase == corev1.ClaimLost
	return !ofOtherDriver && !hasVolume && pvc.DeletionTimestamp == nil
}

// siblingOf returns a PVC that differs from a missing one only in the number at its end, as those of a StatefulSet do, or nil.
func (p *volumePlanner) siblingOf(volume provisioned.Volume, owner types.NamespacedName) *corev1.PersistentVolumeClaim {
	const digits = "0123456789"
	for i := range p.PVCs {
		pvc := &p.PVCs[i]
		sameStem := pvc.Namespace == owner.Namespace && strings.TrimRight(pvc.Name, digits) == strings.TrimRight(owner.Name, digits)
		validClass := isValidName(ptr.Deref(volumes.ClassOf(pvc), "default"))
		if sameStem && validClass && misfit(volume, pvc) == "" {
			return pvc
		}
	}
	return nil
}

// classesFor returns the classes whose parameters can reach and decrypt a volume.
func (v Volumes) classesFor(volume provisioned.Volume) []Class {
	return slices.DeleteFunc(slices.Clone(v.Classes), func(class Class) bool {
		encrypts := class.Parameters["encrypted"] == "true"
		kms := class.Parameters["encryptionKMSID"]
		otherEncryption := encrypts != (volume.KMS != "") || (encrypts && kms != "" && kms != volume.KMS)
		otherProtocol := (volumes.DriverOf(class.Provisioner) == volumes.NFS) != volume.Exported
		return class.Place != volume.Place || otherEncryption || otherProtocol
	})
}

// chooseClass prefers the class of the PVC, which may be nil, and then one for the volume's filesystem.
func (v Volumes) chooseClass(volume provisioned.Volume, pvc *corev1.PersistentVolumeClaim) Class {
	rank := func(class Class) int {
		switch {
		case pvc != nil && class.Name == ptr.Deref(volumes.ClassOf(pvc), ""):
			return 0
		case class.Parameters[csiPrefix+"fstype"] == string(volume.Content):
			return 1
		}
		return 2
	}

	return slices.MinFunc(v.classesFor(volume), func(a, b Class) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name)) })
}
