package why

import (
	"cmp"
	"slices"
	"strings"
	"syscall"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	csiv1 "github.com/castellan-storage/castellan/api/csi/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/ceph"
	"github.com/castellan-storage/castellan/internal/ceph/auth"
	"github.com/castellan-storage/castellan/internal/cluster/former"
	"github.com/castellan-storage/castellan/internal/csi/clientprofile"
	"github.com/castellan-storage/castellan/internal/names"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// This file checks the Secrets with which a CSI driver logs in to Ceph. A driver uses one for each step, such as provisioning
// or mounting.

// login is the Secret with which a driver logs in to Ceph for one step.
type login struct {
	// step is the word in a class's parameter, such as node-stage.
	step string
	ref  corev1.SecretReference
	// required means that the step fails without a Secret. It fails in any case with a Secret that does not exist.
	required bool
	// forExpansion means that only the expansion of a volume needs the step, so a problem with it is only a warning.
	forExpansion bool
	// renameAdvice says how to make the object name another Secret, and may have the placeholders of Volume.Fill. It
	// is nil if the object cannot be edited, and must be replaced.
	renameAdvice advice.Remedy
}

// classLogin returns the Secret that the parameters of a class name for a step.
func classLogin(parameters map[string]string, step string) login {
	return login{step: step, ref: volumes.SecretFor(parameters, step)}
}

// classLogins returns the logins of a StorageClass.
func classLogins(v volume, expandable bool) (logins []login) {
	for _, step := range []string{"provisioner", "node-stage", "controller-publish", "node-publish", "controller-expand", "node-expand"} {
		l := classLogin(v.parameters, step)
		stagesWithSecret := step == "node-stage" && v.kind != csiv1.NFSDriver
		l.required = step == "provisioner" || step == "controller-expand" || stagesWithSecret
		l.forExpansion = strings.HasSuffix(step, "-expand")
		if expandable || !l.forExpansion {
			logins = append(logins, l)
		}
	}
	return logins
}

// volumeLogins returns the logins that a PersistentVolume needs in its present state. The volume has its own copy of each
// Secret's name, so its StorageClass no longer matters.
func volumeLogins(v volume, pv *corev1.PersistentVolume) []login {
	csi := pv.Spec.CSI
	of := func(step string, ref *corev1.SecretReference) login {
		return login{step: step, ref: ptr.Deref(ref, corev1.SecretReference{})}
	}

	if awaitsDeletion(pv) {
		// The annotation for the namespace has the same name with "space" appended.
		const annotation = "volume.kubernetes.io/provisioner-deletion-secret-name"
		l := of("provisioner", &corev1.SecretReference{Name: pv.Annotations[annotation], Namespace: pv.Annotations[annotation+"space"]})
		l.renameAdvice = keepData.Otherwise(v.annotateWithSecret("pv {pv}", annotation))
		return []login{l}
	}

	stage := of("node-stage", csi.NodeStageSecretRef)
	stage.required = v.kind != csiv1.NFSDriver
	logins := []login{stage, of("controller-publish", csi.ControllerPublishSecretRef), of("node-publish", csi.NodePublishSecretRef)}
	if !v.growing {
		return logins
	}

	// This is the only reference that Kubernetes lets anyone add later.
	expand := of("controller-expand", csi.ControllerExpandSecretRef)
	expand.required = true
	if csi.ControllerExpandSecretRef == nil {
		own := v.ownSecret(expand.step)
		expand.renameAdvice = advice.Do("name the Secret in the StorageClass for future volumes, and in this volume, which then grows within five minutes").
			Command(`kubectl patch pv {pv} -p '{"spec":{"csi":{"controllerExpandSecretRef":{"namespace":"%s","name":"%s"}}}}'`, own.Namespace, own.Name)
	}
	return append(logins, expand, of("node-expand", csi.NodeExpandSecretRef))
}

// ownSecret returns the operator's Secret for a step.
func (v volume) ownSecret(step string) corev1.SecretReference {
	provisioner := clientprofile.SecretCephFSProvisioner
	node := clientprofile.SecretCephFSNode
	if v.isBlockDriver() {
		provisioner = clientprofile.SecretRBDProvisioner
		node = clientprofile.SecretRBDNode
	}

	ref := corev1.SecretReference{Name: provisioner, Namespace: cmp.Or(v.Cluster, "CLUSTER_NAMESPACE")}
	if strings.HasPrefix(step, "node-") {
		ref.Name = node
	}
	return ref
}

// annotateWithSecret returns the remedy for an object that names its Secret in an annotation. The name of that annotation
// ends with "-name", and "space" is appended for the one with the Secret's namespace.
func (v volume) annotateWithSecret(object, annotation advice.Text) advice.Remedy {
	own := v.ownSecret("provisioner")
	return advice.Do("name the operator's Secret").
		Command("kubectl annotate --overwrite %s %s=%s %[2]sspace=%[4]s", object, annotation, own.Name, own.Namespace)
}

// logins explains the Secrets of a class or volume. Several steps can share a Secret, which is listed again only if it has a
// worse state.
func (q *inquiry) logins(v volume, logins []login) (findings []*Finding) {
	for _, l := range logins {
		f := q.login(v, l)
		if f == nil || slices.ContainsFunc(findings, func(o *Finding) bool { return o.Subject == f.Subject && worseFirst(o.State, f.State) <= 0 }) {
			continue
		}
		if l.forExpansion {
			f = f.problemAsWarning()
		}
		findings = append(findings, f)
	}
	return findings
}

// login explains a Secret. It returns nil if there is none to check.
func (q *inquiry) login(v volume, l login) *Finding {
	own := v.ownSecret(l.step)
	rename := v.Fill(l.renameAdvice)
	if l.renameAdvice == nil {
		rename = v.Fill(advice.Do("name the Secret %s of namespace %s for %s {where}", own.Name, own.Namespace, l.step))
	}
	switch {
	case l.ref == corev1.SecretReference{} && !l.required:
		return nil
	case l.ref.Name == "" || l.ref.Namespace == "":
		return newFinding("Secret for "+l.step).is(Problem, "is not named with both its name and its namespace, so the driver cannot log in for that step").
			suggest(rename)
	case strings.Contains(l.ref.Name+l.ref.Namespace, "${"):
		return &Finding{Subject: "Secret for " + l.step, State: Unknown, Message: "not checked, because each PVC has its own", skipped: true}
	}

	var secret corev1.Secret
	f, found := q.get("Secret", l.ref.Namespace, l.ref.Name, &secret)
	user := "client." + former.UserID(&secret)
	if found && !mayDoStep(user, v, l.step) {
		return f.is(Problem, "has the user %s, which lacks the permissions for %s of this driver", user, l.step).suggest(rename)
	}
	if found {
		q.checkKey(f, &secret, v.Cluster)
	}
	if f.State != Problem {
		return f
	}

	// The Secret is missing or has a wrong key. The usual remedy is to name the operator's Secret instead. That is not
	// possible for the import of an external cluster, for the operator's Secret itself, or for a PersistentVolume that cannot
	// be edited.
	f.replaceRemedy(rename)
	switch {
	case v.External && l.ref.Namespace == v.Cluster:
		f.replaceRemedy(advice.Do("ask the provider's administrator for a current export, and import it").Guide("guides/external-cluster.md"))
	case l.ref == own:
		f.replaceRemedy(advice.Do("the operator keeps this Secret; for an external cluster, import it").Guide("guides/external-cluster.md"))
		f.needs(q.setupOfCSI(v.Cluster))
	case v.PV != "" && l.renameAdvice == nil && v.Cluster != "":
		f.replaceRemedy(copySecret(own, l.ref))
	}
	return f
}

// mayDoStep reports whether a Ceph user may do a step. Only the permissions of the operator's own users are known.
func mayDoStep(user string, v volume, step string) bool {
	switch {
	case strings.HasPrefix(user, "client.csi-rbd-"):
		return v.isBlockDriver()
	case strings.HasPrefix(user, "client.csi-cephfs-provisioner"): // it may not write to the data pools
		return !v.isBlockDriver() && (step != "node-stage" || v.kind == csiv1.NFSDriver)
	case strings.HasPrefix(user, "client.csi-cephfs-"):
		return !v.isBlockDriver()
	}
	return true
}

// copySecret is the remedy for a PersistentVolume whose Secret is missing or outdated. The key passes only through pipes.
func copySecret(from, to corev1.SecretReference) advice.Remedy {
	var remedy advice.Text = "correct the StorageClass for future volumes; " +
		"this volume keeps the name, so give it a copy of the operator's Secret, again after each key rotation"
	if to.Namespace != from.Namespace {
		remedy += advice.Format("; namespace %s must exist, and whoever may read its Secrets can then access all volumes", to.Namespace)
	}
	patch := advice.Format(`[{"op":"replace","path":"/metadata","value":{"namespace":"%s","name":"%s"}}]`, to.Namespace, to.Name)
	return advice.Do(remedy).Kubectl(from.Namespace, "get secret %s -o json | kubectl patch --local -f - --type=json -p '%s' -o json | "+
		"kubectl apply --server-side --force-conflicts -f -", from.Name, patch)
}

// checkKey sets the state of f by comparing the key in a Secret with the one that Ceph has for its user. namespace is that of
// the cluster, or "" if that is unknown.
func (q *inquiry) checkKey(f *Finding, secret *corev1.Secret, namespace string) {
	user := "client." + former.UserID(secret)
	key := strings.TrimSpace(cmp.Or(string(secret.Data["userKey"]), string(secret.Data["adminKey"])))
	if user == "client." || key == "" {
		f.is(Problem, "has no userID or no userKey")
		return
	}

	// The pools say why a cluster does not answer.
	if namespace == "" || q.ceph(namespace).failure != nil {
		f.is(Unknown, "has a key for %s, which was not compared with Ceph's", user)
		return
	}

	entity, err := auth.New(q.ceph(namespace).commander).Get(q.ctx, user)
	switch {
	case ceph.NotFound(err):
		f.is(Problem, "names the user %s, which does not exist in Ceph", user)
	case ceph.Errno(err) == syscall.EACCES && q.isExternal(namespace):
		f.is(Unknown, "has a key for %s, which the provider does not let the operator check; `kubectl castellan verify` tries it", user)
	case err != nil:
		f.is(Unknown, "its key was not checked: %v", err)
	case key != entity.Key.Reveal() && key != entity.PendingKey.Reveal():
		f.is(Problem, "does not have the key of %s", user)
	default:
		f.is(OK, "has the key of %s", user)
	}
}

// setupOfCSI explains why a Secret or ClientProfile that the operator creates may be missing: by the cluster if CSI is not
// set up yet, and otherwise by the operator. It returns nil if neither is the cause.
func (q *inquiry) setupOfCSI(namespace string) *Finding {
	if namespace == "" {
		return nil
	}
	if cl := q.cephCluster(namespace); cl.Status.ObservedGeneration == 0 || q.hasReport(namespace, ofType(names.ComponentCSI)) {
		return q.cluster(namespace)
	}
	return q.operator(namespace).nilIfOK()
}
