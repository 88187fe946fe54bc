package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/castellan-storage/castellan/internal/kube/fieldpath"
	"github.com/castellan-storage/castellan/internal/storage/volumes"
)

// kmsDetails is where the CSI drivers look for KMS settings if no ConfigMap is mounted.
const kmsDetails = "csi-kms-connection-details"

// addReferenced adds the Secrets and ConfigMaps outside the cluster's namespace that the saved objects need.
func (c *collector) addReferenced(ctx context.Context) error {
	wanted := sets.New[objectID]()
	passphrases := c.passphraseSecrets()

	for id, obj := range c.objects {
		switch id.kind {
		case "StorageClass", "VolumeSnapshotClass":
			wanted.Insert(classSecrets(obj)...)
		case "PersistentVolume":
			wanted.Insert(secretRefs(nested(obj.Object, "spec", "csi"), "")...)
			if secret, ok := passphrases[fieldpath.String(obj, "spec", "csi", "volumeAttributes", "encryptionKMSID")]; ok {
				secret.namespace = cmp.Or(secret.namespace, fieldpath.String(obj, "spec", "claimRef", "namespace"))
				wanted.Insert(secret)
			}
		case "CephObjectStoreUser", "CephBucketTopic":
			wanted.Insert(secretRefs(obj.Object["spec"], id.namespace)...)
		case "ObjectBucketClaim":
			if !c.Scheduled { // the operator publishes both again
				wanted.Insert(objectID{"Secret", id.namespace, id.name}, objectID{"ConfigMap", id.namespace, id.name})
			}
		}
	}

	for id := range wanted {
		if err := c.addIfExists(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// classSecrets returns the Secrets that the parameters of a class name. It skips templated names, such as ${pvc.name}:
// those Secrets are found through the PersistentVolumes.
func classSecrets(class *object) (ids []objectID) {
	parameters, _ := class.Object["parameters"].(map[string]any)
	for key := range parameters {
		// A parameter that ends in secret-name has its namespace in the one that ends in secret-namespace.
		id := objectID{"Secret", field(parameters, key+"space"), field(parameters, key)}
		if volumes.NamesSecret(key) && !strings.Contains(id.String(), "${") {
			ids = append(ids, id)
		}
	}
	return ids
}

// secretRefs returns the Secrets that fields such as nodeStageSecretRef and accessKeyRef name, at any depth. If namespace
// is not "", it overrides the namespace in the references.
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

// passphraseSecrets returns, by KMS ID, the Secrets that unlock volumes which the CSI drivers have encrypted. If a
// Secret's namespace is "", the Secret is in the namespace of the volume's PVC.
func (c *collector) passphraseSecrets() map[string]objectID {
	secrets := map[string]objectID{}
	for _, configMap := range c.addedOfKind("ConfigMap") {
		if configMap.GetNamespace() != c.OperatorNamespace {
			continue
		}

		data, _ := configMap.Object["data"].(map[string]any)
		for key := range data {
			for id, kms := range decodeKMSSettings(configMap.GetName(), key, field(data, key)) {
				if kms.SecretName != "" {
					secrets[id] = objectID{"Secret", kms.SecretNamespace, kms.SecretName}
				}
			}
		}
	}
	return secrets
}

type kmsSettings struct{ SecretName, SecretNamespace string }

// decodeKMSSettings returns the settings in one entry of a ConfigMap, by KMS ID. The key config.json has the JSON of
// all IDs. In the ConfigMap kmsDetails, every other key is one ID. What cannot be decoded is not a KMS setting.
func decodeKMSSettings(configMap, key, value string) map[string]kmsSettings {
	byID := map[string]kmsSettings{}
	if key == "config.json" {
		_ = json.Unmarshal([]byte(value), &byID)
		return byID
	}

	var settingsOfID kmsSettings
	if configMap == kmsDetails && json.Unmarshal([]byte(value), &settingsOfID) == nil {
		byID[key] = settingsOfID
	}
	return byID
}
