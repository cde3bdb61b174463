# Limits where workers may connect. Apply it in each namespace that has DataVolumes or DataImportCrons.
# Uploads and progress reports are connections to a worker, which it does not restrict.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: decant-workers
spec:
  podSelector:
    matchLabels:
      app: containerized-data-importer
  policyTypes: [Egress]
  egress:
    # The cluster's DNS; OpenShift's listens on 5353. With NodeLocal DNSCache, add its address as an ipBlock.
    - to:
        - namespaceSelector:
            matchExpressions:
              - { key: kubernetes.io/metadata.name, operator: In, values: [kube-system, openshift-dns] }
      ports: [{ port: 53, protocol: UDP }, { port: 53 }, { port: 5353, protocol: UDP }, { port: 5353 }]
    # A clone's receiver connects to its sender, which runs in the source's namespace.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              cdi.kubevirt.io: cdi-clone-source
      ports: [{ port: 8443 }]
    # Imports and polls from the internet. If your nodes or pods have public addresses, add their ranges to except.
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except:
              - 10.0.0.0/8
              - 100.64.0.0/10
              - 172.16.0.0/12
              - 192.168.0.0/16
              # Cloud metadata, and Azure's platform address.
              - 169.254.0.0/16
              - 168.63.129.16/32
        - ipBlock:
            cidr: 2000::/3
      ports: [{ port: 80 }, { port: 443 }]
    # Add your own image servers, registries and import proxy:
    # - to: [{ ipBlock: { cidr: 10.1.2.3/32 } }]
    #   ports: [{ port: 5000 }]
