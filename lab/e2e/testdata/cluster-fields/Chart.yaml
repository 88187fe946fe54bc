apiVersion: v2
name: cluster-fields
description: Sets its values as fields of the existing CephCluster.
version: 0.0.0
