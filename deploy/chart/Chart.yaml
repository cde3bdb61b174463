apiVersion: v2
name: decant
description: Imports, clones and uploads virtual-machine disks; a replacement for KubeVirt's CDI
type: application
# `npm run manifests` copies both from package.json.
version: 0.19.0
appVersion: 0.19.0
kubeVersion: ">=1.30.0-0"
