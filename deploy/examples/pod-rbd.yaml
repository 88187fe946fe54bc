# A pod that mounts the volume of pvc-rbd.yaml at /data.
apiVersion: v1
kind: Pod
metadata:
  name: rbd-demo
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: demo
      image: busybox:1.37
      command: [sleep, infinity]
      volumeMounts:
        - name: data
          mountPath: /data
  volumes:
    - name: data
      persistentVolumeClaim:
        claimName: rbd-pvc
