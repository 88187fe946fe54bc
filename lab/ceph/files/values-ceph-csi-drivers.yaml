drivers:
  cephfs: {enabled: false}
