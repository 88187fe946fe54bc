package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// kmsDetails is where the CSI drivers look for KMS settings if no ConfigMap is mounted.
const kmsDetails = "csi-kms-connection-details"

// referenced adds the Secrets and ConfigMaps outside the cluster's namespace that the saved objects need.
func (c *collector) referenced(ctx context.Context) error {
	wanted := sets.New[objectID]()
	passphrases := c.passphraseSecrets()
	for id, u := range c.objects {
		switch id.kind {
		case "StorageClass", "VolumeSnapshotClass":
			wanted.Insert(classSecrets(u)...)
		case "PersistentVolume":
			wanted.Insert(secretRefs(nested(u.Object, "spec", "csi"), "")...)
			if secret, ok := passphrases[text(u, "spec", "csi", "volumeAttributes", "encryptionKMSID")]; ok {
				secret.namespace = cmp.Or(secret.namespace, text(u, "spec", "claimRef", "namespace"))
				wanted.Insert(secret)
			}
		case "CephObjectStoreUser", "CephBucketTopic":
			wanted.Insert(secretRefs(u.Object["spec"], id.namespace)...)
		case "ObjectBucketClaim":
			if !c.Scheduled { // the operator publishes both again
				wanted.Insert(objectID{"Secret", id.namespace, id.name}, objectID{"ConfigMap", id.namespace, id.name})
			}
		}
	}
	for id := range wanted {
		if err := c.get(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// classSecrets returns the Secrets that the parameters of a class name. One with a template is found through its volumes.
func classSecrets(class *object) (ids []objectID) {
	parameters, _ := class.Object["parameters"].(map[string]any)
	for key := range parameters {
		prefix, ok := strings.CutSuffix(key, "-secret-name")
		id := objectID{"Secret", field(parameters, prefix+"-secret-namespace"), field(parameters, key)}
		if ok && !strings.Contains(id.String(), "${") {
			ids = append(ids, id)
		}
	}
	return ids
}

// secretRefs returns the Secrets that fields such as nodeStageSecretRef and accessKeyRef name, at any depth. A namespace,
// if it is given, overrides theirs.
func secretRefs(value any, namespace string) (ids []objectID) {
	children, _ := value.([]any)
	if fields, ok := value.(map[string]any); ok {
		children = slices.Collect(maps.Values(fields))
		for name, ref := range fields {
			if strings.HasSuffix(name, "SecretRef") || strings.HasSuffix(name, "KeyRef") {
				ids = append(ids, objectID{"Secret", cmp.Or(namespace, field(ref, "namespace")), field(ref, "name")})
			}
		}
	}
	for _, child := range children {
		ids = append(ids, secretRefs(child, namespace)...)
	}
	return ids
}

// passphraseSecrets returns, by KMS ID, the Secrets that unlock volumes which the CSI drivers have encrypted. One
// without a namespace is in that of the volume's PVC. The settings are JSON: config.json has those of all IDs,
// and any other key of a ConfigMap those of one.
func (c *collector) passphraseSecrets() map[string]objectID {
	type kms struct{ SecretName, SecretNamespace string }
	secrets := map[string]objectID{}
	for _, cm := range c.saved("ConfigMap") {
		data, _ := cm.Object["data"].(map[string]any)
		for key := range data {
			var one kms
			byID := map[string]kms{}
			// What cannot be decoded is not a KMS setting.
			if key == "config.json" {
				_ = json.Unmarshal([]byte(field(data, key)), &byID)
			} else if cm.GetName() == kmsDetails && json.Unmarshal([]byte(field(data, key)), &one) == nil {
				byID[key] = one
			}
			for id, k := range byID {
				if k.SecretName != "" && cm.GetNamespace() == c.OperatorNamespace {
					secrets[id] = objectID{"Secret", k.SecretNamespace, k.SecretName}
				}
			}
		}
	}
	return secrets
}
