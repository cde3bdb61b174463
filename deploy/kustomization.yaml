# kubectl apply -k deploy/
#
# The controller creates the CRDs and the CDIConfig itself; deploy/crds, deploy/examples and deploy/monitoring are not included.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: decant
resources:
  - namespace.yaml
  - service-account.yaml
  - controller-role.yaml
  - lease-role.yaml
  # Leave it out unless CDIConfig sets importProxy.trustedCAProxy.
  - proxy-ca-role.yaml
  - user-roles.yaml
  - deployment.yaml
  - api.yaml
  - claim-policy.yaml
  - upload-proxy.yaml
  - disruption-budgets.yaml
  - metrics.yaml
# Set newName and newTag to the image that you pushed. Workers use the controller's image, so this, or an overlay's `images:`,
# applies to them too.
images:
  - name: decant
    newName: decant
    newTag: 0.19.0
