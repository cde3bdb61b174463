// govmomi's simulator as a vCenter or an ESXi host, with the VMs of a JSON file. It speaks plain HTTP on loopback;
// ../vsphere.ts puts TLS in front of it.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/vmware/govmomi/object"
	"github.com/vmware/govmomi/session"
	"github.com/vmware/govmomi/simulator"
	"github.com/vmware/govmomi/vim25"
	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/soap"
	"github.com/vmware/govmomi/vim25/types"
)

// The fields are described in ../vsphere.ts.
type config struct {
	Esxi                          bool
	Folder, Datacenter, Datastore string
	Password                      string
	HostOrigin, HostThumbprint    string
	HostCertificate               string
	Vms                           []vmConfig
}

type server struct {
	config
	model  *simulator.Model
	client *vim25.Client
	leases []*simulator.HttpNfcLease
	// The disks of each snapshot that a test has taken, oldest first.
	history [][]diskConfig
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	listen := flag.String("listen", "", "address and port")
	file := flag.String("config", "", "JSON file")
	flag.Parse()
	s := &server{model: simulator.VPX()}
	check(json.Unmarshal(must(os.ReadFile(*file)), &s.config))
	if s.Esxi {
		s.model = simulator.ESX()
	}
	s.model.Machine, s.model.Cluster, s.model.Portgroup = 0, 0, 0
	check(s.model.Create())
	service := s.model.Service
	// Without a user here, every login is valid.
	service.Listen = &url.URL{Host: "127.0.0.1:0", User: url.User("admin")}
	service.NewServer() // registers the routes
	s.client = must(vim25.NewClient(context.Background(), service))
	s.createInventory()
	s.model.Map().SessionManager().ValidLogin = func(login *types.Login) bool { return login.Password == s.Password }
	s.model.Map().Handler = s.hook
	log.Fatal(http.ListenAndServe(*listen, s))
}

// Adds the controls of the tests, and the authentication that the simulator's /folder lacks.
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	switch r.URL.Path {
	case "/test/sessions":
		check(json.NewEncoder(w).Encode(len(s.sessions(ctx))))
	case "/test/expire-sessions":
		for key := range s.sessions(ctx) {
			check(session.NewManager(s.client).TerminateSession(ctx, []string{key}))
		}
	case "/test/expire-leases":
		for _, lease := range s.leases {
			lease.State = types.HttpNfcLeaseStateError
		}
	case "/test/power-on":
		check(must(s.findVm(ctx, r.FormValue("uuid")).PowerOn(ctx)).Wait(ctx))
	case "/test/power-off":
		check(must(s.findVm(ctx, r.FormValue("uuid")).PowerOff(ctx)).Wait(ctx))
	case "/test/snapshot":
		check(json.NewEncoder(w).Encode(s.takeSnapshot(ctx, r.FormValue("file"))))
	case "/test/remove-snapshot":
		check(must(s.findVm(ctx, r.FormValue("uuid")).RemoveSnapshot(ctx, r.FormValue("id"), false, nil)).Wait(ctx))
	default:
		cookie, err := r.Cookie(soap.SessionCookieName)
		if strings.HasPrefix(r.URL.Path, "/folder/") && (err != nil || !s.sessions(ctx)[cookie.Value]) {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		if strings.HasPrefix(r.URL.Path, "/folder/") && !s.Esxi {
			r.URL.RawQuery = decodedAgain(r.URL.Query()).Encode()
		}
		s.model.Service.ServeMux.ServeHTTP(w, r)
	}
}

// vCenter is reported to decode dcPath and dsName twice. The ESXi host here does not, so that both ways are tested.
func decodedAgain(query url.Values) url.Values {
	for key := range query {
		inner, _ := url.ParseQuery(key + "=" + query.Get(key))
		query.Set(key, inner.Get(key))
	}
	return query
}

func (s *server) sessions(ctx context.Context) map[string]bool {
	var manager mo.SessionManager
	reference := *s.client.ServiceContent.SessionManager
	check(object.NewCommon(s.client, reference).Properties(ctx, reference, []string{"sessionList"}, &manager))
	keys := map[string]bool{}
	for _, one := range manager.SessionList {
		keys[one.Key] = true
	}
	return keys
}
