package main

import (
	"fmt"
	"net/url"
	"reflect"
	"slices"

	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/methods"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
)

// The simulator lacks ExportVm, and its ExportSnapshot serves the descriptors, under keys that vSphere does not use.
// Both methods get the simulator's lease here, over the FILE.export of each disk and with vSphere's keys.
type exporter struct {
	types.ManagedObjectReference
	*server
}

// What real servers are reported to answer to an export, by the user who gets it here.
var faults = map[string]types.BaseMethodFault{
	"free-licence": &types.RestrictedVersion{},
	"missing-iso":  &types.FileNotFound{FileFault: types.FileFault{File: "[iso] gone.iso"}},
	"vtpm":         &types.NotSupported{},
	"backed-up":    &types.MethodDisabled{},
	"busy":         &types.TaskInProgress{Task: types.ManagedObjectReference{Type: "Task", Value: "task-1"}},
}

func (s *server) hook(ctx *simulator.Context, method *simulator.Method) (mo.Reference, types.BaseMethodFault) {
	if ctx.Session != nil && method.Name == "QueryChangedDiskAreas" {
		return s.trackerFor(method), nil
	}
	if ctx.Session == nil || (method.Name != "ExportVm" && method.Name != "ExportSnapshot") {
		return nil, nil
	}
	if ctx.Session.UserName == "reader" {
		return nil, &types.NoPermission{Object: &method.This, PrivilegeId: "VApp.Export"}
	}
	if fault, ok := faults[ctx.Session.UserName]; ok {
		return nil, fault
	}
	if s.Esxi && method.Name == "ExportSnapshot" && ctx.Session.UserName == "standalone" {
		return nil, &types.NotSupported{}
	}
	// The simulator prefers the object that the method names to the hook's.
	method.This = types.ManagedObjectReference{Type: "Exporter", Value: "exporter"}
	return &exporter{method.This, s}, nil
}

func (e *exporter) ExportVm(ctx *simulator.Context, request *types.ExportVm) soap.HasFault {
	vm := ctx.Map.Get(request.This).(*simulator.VirtualMachine)
	if vm.Runtime.PowerState != types.VirtualMachinePowerStatePoweredOff {
		return &methods.ExportVmBody{Fault_: simulator.Fault("", &types.InvalidPowerState{})}
	}
	return &methods.ExportVmBody{Res: &types.ExportVmResponse{Returnval: e.lease(ctx, vm, vm.Config.Hardware.Device)}}
}

func (e *exporter) ExportSnapshot(ctx *simulator.Context, request *types.ExportSnapshot) soap.HasFault {
	snapshot := ctx.Map.Get(request.This).(*simulator.VirtualMachineSnapshot)
	lease := e.lease(ctx, ctx.Map.Get(snapshot.Vm).(*simulator.VirtualMachine), snapshot.Config.Hardware.Device)
	return &methods.ExportSnapshotBody{Res: &types.ExportSnapshotResponse{Returnval: lease}}
}

func (e *exporter) lease(ctx *simulator.Context, vm *simulator.VirtualMachine, devices object.VirtualDeviceList) types.ManagedObjectReference {
	var exported []types.BaseVirtualDevice
	var keys []string
	// In reverse, so that a client cannot rely on the order.
	for _, device := range slices.Backward(devices.SelectByType((*types.VirtualDisk)(nil))) {
		disk := *device.(*types.VirtualDisk)
		backing := *disk.Backing.(*types.VirtualDiskFlatVer2BackingInfo)
		backing.FileName += ".export"
		disk.Backing = &backing
		controller := devices.FindByKey(disk.ControllerKey)
		bus := controller.(types.BaseVirtualController).GetVirtualController().BusNumber
		exported = append(exported, &disk)
		keys = append(keys, fmt.Sprintf("/%s/%s%d:%d", vm.Self.Value, reflect.TypeOf(controller).Elem().Name(), bus, *disk.UnitNumber))
	}

	var snapshot simulator.VirtualMachineSnapshot
	snapshot.Vm, snapshot.Config.Hardware.Device = vm.Self, exported
	reference := snapshot.ExportSnapshot(ctx, nil).(*methods.ExportSnapshotBody).Res.Returnval
	lease := ctx.Session.Get(reference).(*simulator.HttpNfcLease)
	lease.Info.LeaseTimeout = 1 // makes clients report often; nothing expires by itself
	for at := range lease.Info.DeviceUrl {
		device := &lease.Info.DeviceUrl[at]
		device.Key, device.SslThumbprint = keys[at], e.HostThumbprint
		if ctx.Session.UserName == "vsphere9" {
			device.SslThumbprint, device.SslCertificate = "", e.HostCertificate
		}
		device.Url = e.HostOrigin + must(url.Parse(device.Url)).EscapedPath()
	}
	e.leases = append(e.leases, lease)
	return reference
}
