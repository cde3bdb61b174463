package main

import (
	"context"
	"fmt"
	"os"

	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25/types"
)

type vmConfig struct {
	Name, Uuid, InstanceUuid string
	Running                  bool
	Disks                    []diskConfig
	Snapshots                []struct {
		Name  string
		Disks []diskConfig
	}
}

type diskConfig struct {
	File, Mode string
	Parents    []string
	Capacity   int64
	Bus, Unit  int32
	ChangeId   string
	Changes    []types.DiskChangeExtent
}

func (s *server) createInventory() {
	ctx := context.Background()
	registry := s.model.Map()
	datacenter := registry.Any("Datacenter").(*simulator.Datacenter)
	datastore := registry.Any("Datastore").(*simulator.Datastore)
	check(os.RemoveAll(datastore.Summary.Url))
	datastore.Summary.Url, datastore.Info.GetDatastoreInfo().Url = s.Folder, s.Folder
	datastore.Name, datastore.Summary.Name, datacenter.Name = s.Datastore, s.Datastore, s.Datacenter
	pool := object.NewResourcePool(s.client, registry.Any("ResourcePool").Reference())

	for at, wanted := range s.Vms {
		files := &types.VirtualMachineFileInfo{VmPathName: fmt.Sprintf("[%s]", s.Datastore)}
		spec := types.VirtualMachineConfigSpec{Name: fmt.Sprint("vm", at), GuestId: "otherGuest", Files: files}
		task := must(object.NewFolder(s.client, datacenter.VmFolder).CreateVM(ctx, spec, pool, nil))
		reference := must(task.WaitForResult(ctx)).Result.(types.ManagedObjectReference)
		remote := object.NewVirtualMachine(s.client, reference)
		vm := registry.Get(reference).(*simulator.VirtualMachine)
		vm.Config.Uuid, vm.Config.InstanceUuid = wanted.Uuid, wanted.InstanceUuid
		others := vm.Config.Hardware.Device
		// The simulator makes no delta files, so each state gets its devices directly.
		for _, snapshot := range wanted.Snapshots {
			vm.Config.Hardware.Device = append(s.devices(snapshot.Disks, datastore), others...)
			check(must(remote.CreateSnapshot(ctx, snapshot.Name, "", false, false)).Wait(ctx))
		}
		vm.Config.Hardware.Device = append(s.devices(wanted.Disks, datastore), others...)
		if wanted.Running {
			check(must(remote.PowerOn(ctx)).Wait(ctx))
		}
		vm.Name, vm.Config.Files.VmPathName = wanted.Name, s.onDatastore(wanted.Name+"/vm.vmx")
	}
}

// Bus 0 has an LSI Logic controller, and bus 1 a paravirtual one.
func (s *server) devices(disks []diskConfig, datastore *simulator.Datastore) []types.BaseVirtualDevice {
	scsi := func(bus int32) types.VirtualSCSIController {
		controller := types.VirtualController{VirtualDevice: types.VirtualDevice{Key: 1000 + bus}, BusNumber: bus}
		return types.VirtualSCSIController{VirtualController: controller}
	}
	devices := []types.BaseVirtualDevice{
		&types.VirtualLsiLogicController{VirtualSCSIController: scsi(0)},
		&types.ParaVirtualSCSIController{VirtualSCSIController: scsi(1)},
	}
	for at, disk := range disks {
		var backing *types.VirtualDiskFlatVer2BackingInfo
		chain := append([]string{disk.File}, disk.Parents...)
		for link := len(chain) - 1; link >= 0; link-- {
			file := types.VirtualDeviceFileBackingInfo{FileName: s.onDatastore(chain[link]), Datastore: &datastore.Self}
			backing = &types.VirtualDiskFlatVer2BackingInfo{VirtualDeviceFileBackingInfo: file, DiskMode: disk.Mode, Parent: backing}
		}
		backing.ChangeId = disk.ChangeId
		devices = append(devices, &types.VirtualDisk{
			VirtualDevice: types.VirtualDevice{
				Key:           2000 + 16*disk.Bus + disk.Unit,
				DeviceInfo:    &types.Description{Label: fmt.Sprint("Hard disk ", at+1)},
				Backing:       backing,
				ControllerKey: 1000 + disk.Bus,
				UnitNumber:    &disk.Unit,
			},
			CapacityInKB:    disk.Capacity / 1024,
			CapacityInBytes: disk.Capacity,
		})
	}
	return devices
}

func (s *server) onDatastore(file string) string {
	return fmt.Sprintf("[%s] %s", s.Datastore, file)
}
