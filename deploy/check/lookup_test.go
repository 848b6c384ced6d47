package check_test

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"
)

// objectsOf returns what the chart makes of values in YAML.
func objectsOf(t *testing.T, values string) []object {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}
	return objects(t, file)
}

// lookupFiles returns the source of each file that is mounted next to the policy, by the file's name.
func lookupFiles(t *testing.T, all []object) map[string]string {
	t.Helper()
	set, _ := nodes(t, all)
	files := make(map[string]string)
	for _, volume := range set.Spec.Template.Spec.Volumes {
		if volume.Name != "policy" || volume.Projected == nil {
			continue
		}
		for _, source := range volume.Projected.Sources {
			if secret := source.Secret; secret != nil {
				files[secret.Items[0].Path] = "secret/" + secret.Name + "/" + secret.Items[0].Key
			} else if configMap := source.ConfigMap; len(configMap.Items) > 0 {
				files[configMap.Items[0].Path] = "configmap/" + configMap.Name + "/" + configMap.Items[0].Key
			}
		}
	}
	return files
}

// writeLookupFiles writes the files that a pod has next to its policy into dir.
func writeLookupFiles(t *testing.T, all []object, dir string) {
	t.Helper()
	for name := range lookupFiles(t, all) {
		content := "0123456789abcdef0123456789abcdef"
		if filepath.Ext(name) == ".crt" {
			content = newPKI(t).ca
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPolicyNamesTheMountedLookupFiles(t *testing.T) {
	for _, test := range []struct {
		lookup, token, ca string
	}{
		{"{}", "", ""},
		{"{token: {name: app}, caConfigMap: roots}", "secret/app/token", "configmap/roots/ca.crt"},
		{"{token: {name: app, key: bearer}}", "secret/app/bearer", ""},
		{"{caSecret: app-tls}", "", "secret/app-tls/ca.crt"},
	} {
		all := objectsOf(t, withTiers("policy: {document: {key_lookup: {url: 'https://app'}}, lookup: "+test.lookup+"}"))
		var policy struct {
			Lookup map[string]string `json:"key_lookup"`
		}
		if err := yaml.Unmarshal([]byte(only[*core.ConfigMap](t, all)[0].Data["policy.yaml"]), &policy); err != nil {
			t.Fatal(err)
		}
		files := lookupFiles(t, all)
		for field, want := range map[string]string{"token_file": test.token, "ca_file": test.ca} {
			if name, named := policy.Lookup[field]; files[name] != want || named != (want != "") {
				t.Errorf("%s: %s is %q, which comes from %q, want %q", test.lookup, field, name, files[name], want)
			}
		}
	}
}

// Users write these names into their own policies, so they must never change.
func TestOwnPolicyGetsTheLookupFiles(t *testing.T) {
	all := objectsOf(t, "policy: {existingConfigMap: limits, document: null, lookup: {token: {name: app}, caSecret: app-tls}}")
	want := map[string]string{"lookup.token": "secret/app/token", "lookup-ca.crt": "secret/app-tls/ca.crt"}
	if got := lookupFiles(t, all); !maps.Equal(got, want) {
		t.Fatalf("the files are %v, want %v", got, want)
	}
	set, _ := nodes(t, all)
	if got := set.Spec.Template.Spec.Volumes[0].Projected.Sources[0].ConfigMap.Name; got != "limits" {
		t.Errorf("the policy comes from the ConfigMap %s", got)
	}
}

func TestNetworkPolicyLetsLookupsOut(t *testing.T) {
	const dns = 53
	for policy, want := range map[string][]int32{
		"{}": {dns},
		"{document: {key_lookup: {url: 'https://app/keys:1'}}}":                    {dns, 443},
		"{document: {key_lookup: {url: 'http://[fd00::1]'}}}":                      {dns, 80},
		"{document: {key_lookup: {url: 'http://app:8080?v=1'}}}":                   {dns, 8080},
		"{document: {key_lookup: {url: 'http://app'}}, lookup: {port: 3000}}":      {dns, 3000},
		"{existingConfigMap: limits, lookup: {port: 3000}}":                        {dns, 3000},
		"{existingConfigMap: limits, document: {key_lookup: {url: 'http://app'}}}": {dns},

		"{document: {key_lookup: {url: 'https://app', changes_url: 'https://feed/changes'}}}":                       {dns, 443},
		"{document: {key_lookup: {url: 'https://app', changes_url: 'https://app:9443'}}}":                           {dns, 443, 9443},
		"{document: {key_lookup: {url: 'http://app', changes_url: 'http://app:80/changes'}}, lookup: {port: 3000}}": {dns, 3000},
		"{document: {key_lookup: {url: 'http://app', changes_url: 'http://feed'}}, lookup: {port: 3000}}":           {dns, 3000, 80},
		"{document: {key_lookup: {url: 'http://app', changes_url: 'http://feed'}}, lookup: {changesPort: 3001}}":    {dns, 80, 3001},
		"{document: {key_lookup: {url: 'http://app', changes_url: 'https://feed'}}, lookup: {caSecret: ca}}":        {dns, 80, 443},
		"{existingConfigMap: limits, lookup: {port: 3000, changesPort: 3001}}":                                      {dns, 3000, 3001},
	} {
		var open []int32
		for _, rule := range only[*networking.NetworkPolicy](t, objectsOf(t, withTiers("policy: "+policy)))[0].Spec.Egress {
			for _, port := range rule.Ports {
				if len(rule.To) == 0 && *port.Protocol == core.ProtocolTCP {
					open = append(open, port.Port.IntVal)
				}
			}
		}
		if !slices.Equal(open, want) {
			t.Errorf("%s: nodes may connect to the ports %v, want %v", policy, open, want)
		}
	}
}
