# Made from deploy/chart by `npm run manifests`.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: decant
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
spec:
  # Prometheus rules. Alerts that CDI has too keep its names and labels, so routes and silences still match.
  groups:
    - name: decant
      rules:
        - alert: DecantControllerDown
          expr: absent(decant_controller_leading == 1)
          for: 10m
          labels:
            severity: critical
            operator_health_impact: critical
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: No decant controller is the leader, or Prometheus cannot scrape it
            runbook_url: docs/monitoring.md#decantcontrollerdown
        - alert: DecantControllerRestarting
          # A restarted container keeps its series, and a new pod does not. An hour covers the kubelet's backoff and missed scrapes.
          expr: sum(changes(process_start_time_seconds[1h]) and count_over_time(decant_controller_leading[1h])) > 2
          for: 5m
          labels:
            severity: warning
            operator_health_impact: warning
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: The decant controller has restarted at least three times in an hour
            runbook_url: docs/monitoring.md#decantcontrollerrestarting
        - alert: CDINotReady
          expr: kubevirt_cdi_cr_ready == 0
          for: 10m
          labels:
            severity: critical
            operator_health_impact: critical
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: A part of decant is not available
            runbook_url: docs/monitoring.md#cdinotready
        - alert: DecantDataVolumeFailed
          expr: sum by (namespace, datavolume) (decant_controller_failed_datavolumes) > 0
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: DataVolume {{ $labels.namespace }}/{{ $labels.datavolume }} has failed and is not retried
            runbook_url: docs/monitoring.md#decantdatavolumefailed
        - alert: DecantDataVolumeBlocked
          # Without the reason, whose changes would restart the delay.
          expr: sum by (namespace, datavolume) (decant_controller_blocked_datavolumes) > 0
          for: 15m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: DataVolume {{ $labels.namespace }}/{{ $labels.datavolume }} is blocked
            runbook_url: docs/monitoring.md#decantdatavolumeblocked
        - alert: DecantImportSlow
          # By the range and not the difference, since a restart or a new DataVolume of the same name begins at 0.
          expr: >-
            max by (namespace, datavolume) (max_over_time(decant_controller_import_progress_percent[1h]))
            - min by (namespace, datavolume) (min_over_time(decant_controller_import_progress_percent[1h])) < 1
            and on (namespace, datavolume) decant_controller_import_progress_percent
            and on (namespace, datavolume) decant_controller_import_progress_percent offset 1h
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: DataVolume {{ $labels.namespace }}/{{ $labels.datavolume }} has gained less than 1 % in an hour
            runbook_url: docs/monitoring.md#decantimportslow
        - alert: CDIDataVolumeUnusualRestartCount
          expr: sum by (namespace, worker) (decant_controller_restarting_workers) > 0
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: Worker {{ $labels.namespace }}/{{ $labels.worker }} has restarted more than three times
            runbook_url: docs/monitoring.md#cdidatavolumeunusualrestartcount
        - alert: CDIDataImportCronOutdated
          expr: sum by (namespace, cron_name) (kubevirt_cdi_dataimportcron_outdated{pending="false"}) > 0
          for: 15m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: DataImportCron {{ $labels.namespace }}/{{ $labels.cron_name }} lacks its source's latest image
            runbook_url: docs/monitoring.md#cdidataimportcronoutdated
        - alert: CDIStorageProfilesIncomplete
          expr: sum by (storageclass, provisioner) (kubevirt_cdi_storageprofile_info{complete="false"}) > 0
          for: 5m
          labels:
            severity: info
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: Storage class {{ $labels.storageclass }} has no default access mode
            runbook_url: docs/monitoring.md#cdistorageprofilesincomplete
        - alert: CDINoDefaultStorageClass
          expr: >-
            sum(kubevirt_cdi_datavolume_pending) > 0
            unless on () kubevirt_cdi_storageprofile_info{default="true"}
            unless on () kubevirt_cdi_storageprofile_info{virtdefault="true"}
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: A DataVolume waits for a default storage class, and there is none
            runbook_url: docs/monitoring.md#cdinodefaultstorageclass
        - alert: CDIMultipleDefaultVirtStorageClasses
          expr: count(count by (storageclass) (kubevirt_cdi_storageprofile_info{virtdefault="true"})) > 1
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: Several storage classes are the default for virtual machines
            runbook_url: docs/monitoring.md#cdimultipledefaultvirtstorageclasses
        - alert: CDIDefaultStorageClassDegraded
          expr: >-
            count(kubevirt_cdi_storageprofile_info{default="true"} or kubevirt_cdi_storageprofile_info{virtdefault="true"})
            unless on () kubevirt_cdi_storageprofile_info{default="true", degraded="false"}
            unless on () kubevirt_cdi_storageprofile_info{virtdefault="true", degraded="false"}
          for: 5m
          labels:
            severity: warning
            operator_health_impact: none
            kubernetes_operator_part_of: kubevirt
            kubernetes_operator_component: containerized-data-importer
          annotations:
            summary: The default storage class lacks ReadWriteMany or fast clones
            runbook_url: docs/monitoring.md#cdidefaultstorageclassdegraded
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: decant
  namespace: "decant"
  labels:
    app.kubernetes.io/name: decant
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: decant
      app.kubernetes.io/component: metrics
  endpoints:
    - port: metrics
      # Keeps a DataVolume's namespace from being replaced with the controller's.
      honorLabels: true
