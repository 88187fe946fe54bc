package pods

import (
	"errors"
	"time"

	corev1 "k8s.io/api/core/v1"

	cephv1 "github.com/castellan-storage/castellan/api/ceph/v1"
	"github.com/castellan-storage/castellan/internal/advice"
	"github.com/castellan-storage/castellan/internal/kit"
	"github.com/castellan-storage/castellan/internal/node/cephconf"
)

// OverrideKey is the key of podspec.ConfigOverride that pods mount as ceph.conf.
const OverrideKey = "config"

// CheckOverride returns why no daemon can start with the ConfigMap podspec.ConfigOverride, or nil. cm may be
// nil, because a missing one is created empty.
func CheckOverride(cm *corev1.ConfigMap) *kit.Wait {
	if cm == nil {
		return nil
	}

	text, isText := cm.Data[OverrideKey]
	binary, isBinary := cm.BinaryData[OverrideKey]
	err := cephconf.Check(text + string(binary))
	if !isText && !isBinary {
		err = errors.New("it has no key " + OverrideKey)
	}
	if err == nil {
		return nil
	}

	return &kit.Wait{
		Reason: "InvalidConfigOverride", Severity: cephv1.Blocked, For: 15 * time.Second,
		Message: "no daemon can start with ConfigMap " + cm.Name + ": " + err.Error(),
		Remedy:  advice.Do("correct it before a pod restarts; rollouts wait for that"),
	}
}
