# kubectl apply -k deploy/
#
# The controller makes the CRDs and the CDIConfig itself; deploy/crds and deploy/examples are not a part of this.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: decant
resources:
  - namespace.yaml
  - service-account.yaml
  - controller-role.yaml
  - lease-role.yaml
  - user-roles.yaml
  - deployment.yaml
  - api.yaml
  - upload-proxy.yaml
# Where you have pushed the image to. Worker pods are started from the image that the controller's pod has, so an overlay's
# `images:` reaches them.
images:
  - name: decant
    newName: decant
    newTag: 0.1.0
