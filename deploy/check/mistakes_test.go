package check_test

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	core "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

// Values that cannot be meant are refused, by a text that names them.
func TestMistakesAreRefused(t *testing.T) {
	const (
		digest = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde" // a digit short
		hash   = digest + "f"
	)
	for _, mistake := range []struct{ values, names string }{
		{"replica: 3", "replica"},
		{"replicas: 0", "/replicas"},
		{"replicas: 51", "/replicas"},
		{"replicas: '3'", "/replicas"},
		{"replicas: 2.5", "/replicas"},
		{"image: {repository: ''}", "/image/repository"},
		{"image: {tag: 'a b'}", "/image/tag"},
		{"image: {digest: 'sha256:" + digest + "'}", "/image/digest"},
		{"image: {pullPolicy: Sometimes}", "/image/pullPolicy"},
		{"fullnameOverride: Sluice", "/fullnameOverride"},
		{"fullnameOverride: a-name-that-is-too-long-for-what-is-put-behind-it", "/fullnameOverride"},
		{"config: {loglevel: info}", "loglevel"},
		{"config: {logLevel: verbose}", "/config/logLevel"},
		{"config: {logFormat: xml}", "/config/logFormat"},
		{"config: {maxKeys: 0}", "/config/maxKeys"},
		{"config: {maxKeys: '1000'}", "/config/maxKeys"},
		{"config: {maxKeys: 20000000}", "config.maxKeys"},
		{"config: {whenFull: half}", "/config/whenFull"},
		{"config: {whenLost: maybe}", "/config/whenLost"},
		{"config: {minMembers: 0}", "/config/minMembers"},
		{"config: {minMembers: 4}", "config.minMembers"},
		{"config: {minMembers: 3}", "config.minMembers"},
		{"config: {bootstrapAfter: 30}", "/config/bootstrapAfter"},
		{"config: {bootstrapAfter: soon}", "/config/bootstrapAfter"},
		{"config: {http: 'yes'}", "/config/http"},
		{"config: {maxConnections: -1}", "/config/maxConnections"},
		{"config: {traceEndpoint: collector}", "/config/traceEndpoint"},
		{"extraArgs: [http-ietf-headers]", "/extraArgs/0"},
		{"extraArgs: [--grpc :1]", "/extraArgs/0"},
		{"extraEnv: [{name: A}]", "/extraEnv/0"},
		{"extraEnv: [{name: A, value: 1}]", "/extraEnv/0/value"},
		{"policy: {document: text}", "/policy/document"},
		{"policy: {document: {tiers: {}, require_known_keys: true}}", "copy these lines"},
		{"policy: {document: {tiers: {pro: {concurrent: 5}}}}", "policy.document.tiers.pro.windows"},
		{"policy: {document: {tiers: {pro: {windows: none}}}}", "/policy/document/tiers/pro/windows"},
		{"policy: {document: {tiers: {pro: {meters: {search: never}}}}}", "/policy/document/tiers/pro/meters/search"},
		{"policy: {envoyConfigMap: Limits}", "/policy/envoyConfigMap"},
		{"policy: {envoyConfigMap: limits}\nconfig: {envoyRateLimit: false}", "policy.envoyConfigMap"},
		{"policy: {xds: {server: gateway}}", "/policy/xds/server"},
		{"policy: {xds: {server: 'gateway:18001', nodeId: ''}}", "/policy/xds/nodeId"},
		{"policy: {xds: {server: 'gateway:18001'}, envoyConfigMap: limits}", "policy.xds.server"},
		{"policy: {xds: {server: 'gateway:18001'}}\nconfig: {envoyRateLimit: false}", "policy.xds.server"},
		{"policy: {xds: {tlsSecret: xds-tls}}", "policy.xds.tlsSecret"},
		{"policy: {document: {envoy: {charges: [{domain: llm}]}}}", "/policy/document/envoy/charges/0"},
		{"policy: {document: {envoy: {headers: {limit: a b, remaining: c, reset: d}}}}", "/policy/document/envoy/headers/limit"},
		{"policy: {document: {envoy: {headers: {limit: a, remaining: b}}}}", "/policy/document/envoy/headers"},
		{"policy: {document: {tier: {}}}", "tier"},
		{"policy: {document: {tiers: {free: {concurrent: -1}}}}", "/policy/document/tiers/free/concurrent"},
		{"policy: {document: {tiers: {free: {concurrent: two}}}}", "/policy/document/tiers/free/concurrent"},
		{"policy: {document: {tiers: {free: {windows: []}}}}", "/policy/document/tiers/free/windows"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 0}]}}}}", "/policy/document/tiers/free/windows/0/limit"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 1, per: 60}]}}}}", "/policy/document/tiers/free/windows/0/per"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 1, per: 31d}]}}}}", "policy.document.tiers.free.windows[0].per"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 1, per: 719h61m}]}}}}", "policy.document.tiers.free.windows[0].per"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 1, per: 9ms}]}}}}", "policy.document.tiers.free.windows[0].per"},
		{"policy: {document: {tiers: {free: {max_body: large}}}}", "/policy/document/tiers/free/max_body"},
		{"policy: {document: {tiers: {'a b': {windows: [{limit: 1}]}}}}", "a b"},
		{"policy: {document: {call_limits: {limit: 0}}}", "/policy/document/call_limits/limit"},
		{"policy: {document: {call_limits: {per: 31d}}}", "policy.document.call_limits.per"},
		{"policy: {document: {call_limits: {per: calendar_day}}}", "/policy/document/call_limits/per"},
		{"policy: {document: {tiers: {free: {windows: [{limit: 1, per: calendar_week}]}}}}", "/policy/document/tiers/free/windows/0/per"},
		{"policy: {document: {organizations: {acme: {tier: pro, renews_on: 32}}}}", "/policy/document/organizations/acme/renews_on"},
		{"policy: {document: {call_limits: {windows: []}}}", "windows"},
		{"policy: {document: {default_tier: gold}}", "policy.document.default_tier"},
		{"policy: {document: {keys: [{tier: free}]}}", "/policy/document/keys/0"},
		{"policy: {document: {keys: [{sha256: sk_live_1}]}}", "/policy/document/keys/0/sha256"},
		{"policy: {document: {keys: [{sha256: '" + hash + "', tier: gold}]}}", "policy.document.keys[0].tier"},
		{"policy: {document: {keys: [{sha256: '" + hash + "', tier: '@organization'}]}}", "policy.document.keys[0].organization"},
		{"policy: {document: {keys: [{sha256: '" + hash + "', tier: '@organization', organization: acme, concurrent: 0}]}}", "policy.document.keys[0].concurrent"},
		{"policy: {document: {keys: [{sha256: '" + hash + "', status: blocked}]}}", "/policy/document/keys/0/status"},
		{"policy: {document: {organizations: {acme: {tier: pro, status: blocked}}}}", "/policy/document/organizations/acme/status"},
		{"policy: {document: {key_lookup: {ttl: 5s}}}", "url"},
		{"policy: {document: {key_lookup: {url: app/keys}}}", "/policy/document/key_lookup/url"},
		{"policy: {document: {key_lookup: {url: 'https://user@app'}}}", "/policy/document/key_lookup/url"},
		{"policy: {document: {key_lookup: {url: 'https://app:70000'}}}", "policy.document.key_lookup.url"},
		{"policy: {document: {key_lookup: {url: 'https://app', changes_url: /changes}}}", "/policy/document/key_lookup/changes_url"},
		{"policy: {document: {key_lookup: {url: 'https://app', changes_url: 'https://app:70000'}}}", "policy.document.key_lookup.changes_url"},
		{"policy: {document: {key_lookup: {url: 'https://app', prefixes: ['sk_*']}}}", "/policy/document/key_lookup/prefixes/0"},
		{"policy: {document: {key_lookup: {url: 'https://app', ttl: 999ms}}}", "policy.document.key_lookup.ttl"},
		{"policy: {document: {key_lookup: {url: 'https://app', ttl: 25h}}}", "policy.document.key_lookup.ttl"},
		{"policy: {document: {key_lookup: {url: 'https://app', max_stale: 59s}}}", "policy.document.key_lookup.max_stale"},
		{"policy: {document: {key_lookup: {url: 'https://app', on_failure: default_tier}, default_tier: null}}", "policy.document.key_lookup.on_failure"},
		{"policy: {document: {key_lookup: {url: 'https://app', token_file: lookup.token}}}", "policy.lookup.token.name"},
		{"policy: {document: {key_lookup: {url: 'https://app', ca_file: ca.pem}}, lookup: {caSecret: ca}}", "lookup-ca.crt"},
		{"policy: {document: {key_lookup: {url: 'http://app'}}, lookup: {caSecret: ca}}", "policy.document.key_lookup.url"},
		{"policy: {lookup: {caSecret: a, caConfigMap: b}}", "policy.lookup.caSecret"},
		{"secrets: {clusterKey: {name: ''}}", "/secrets/clusterKey/name"},
		{"secrets: {gossipKey: {name: Upper}}", "/secrets/gossipKey/name"},
		{"secrets: {gossipKey: {secretName: a}}", "secretName"},
		{"secrets: {gossipKey: {mode: both}}", "/secrets/gossipKey/mode"},
		{"secrets: {gossipKey: {name: '', mode: accept}}", "secrets.gossipKey.mode: requires secrets.gossipKey.name"},
		{"tls: {gateways: {clientCA: ca}}", "tls.gateways.secret"},
		{"tls: {gateways: {secret: a, allow: [b]}}", "tls.gateways.clientCA"},
		{"tls: {gateways: {secret: a, clientCA: ca}, peer: {secret: b, clientCA: ca}}", "tls.peer.allow"},
		{"tls: {gateways: {secret: a, clientCA: ca}, admin: {secret: b, clientCA: ca}}", "tls.admin.allow"},
		{"tls: {gateways: {secret: a, clientCA: ca, allow: ['b,c']}}", "/tls/gateways/allow/0"},
		{"tls: {gateways: {secret: a, mode: dial}}", "/tls/gateways/mode"},
		{"tls: {gateways: {mode: accept}}", "tls.gateways.secret"},
		{"tls: {gateways: {secret: a, clientCA: ca, mode: accept}}", "tls.gateways.mode"},
		{"tls: {peer: {secret: a, mode: both}}", "/tls/peer/mode"},
		{"tls: {peer: {mode: accept}}", "tls.peer.secret"},
		{"tls: {admin: {secret: a, mode: dial}}", "mode"},
		{"tls: {certManager: {enabled: true}}", "tls.certManager.issuer.name"},
		{"tls: {certManager: {duration: 90d}}", "/tls/certManager/duration"},
		{"resources: {limits: {cpu: 1500m}}", "/resources/limits/cpu"},
		{"resources: {limits: {cpu: 1.5}}", "/resources/limits/cpu"},
		{"resources: {requests: {cpu: 3}}", "resources.limits.cpu"},
		{"resources: {requests: {cpu: 2500m}}", "resources.limits.cpu"},
		{"resources: {requests: {memory: 2Gi}}", "resources.limits.memory"},
		{"resources: {requests: {memory: 1G}}", "/resources/requests/memory"},
		{"resources: {limits: {memory: 512Mi}}", "resources.limits.memory"},
		{"resources: {limits: {ephemeral-storage: 1Gi}}", "ephemeral-storage"},
		{"drainDelaySeconds: -1", "/drainDelaySeconds"},
		{"minReadySeconds: 1h", "/minReadySeconds"},
		{"podDisruptionBudget: {maxUnavailable: 2}", "maxUnavailable"},
		{"spread: {hosts: Never}", "/spread/hosts"},
		{"networkPolicy: {gateways: [{}]}", "/networkPolicy/gateways/0"},
		{"networkPolicy: {gateways: all}", "/networkPolicy/gateways"},
		{"networkPolicy: {gateways: null}", "gateways"},
		{"networkPolicy: {operators: [{podselector: {}}]}", "podselector"},
		{"serviceMonitor: {interval: 15}", "/serviceMonitor/interval"},
		{"podLabels: {a: 1}", "/podLabels/a"},
		{"nodeSelector: [linux]", "/nodeSelector"},
		{"gateway: {enabled: true}", "gateway.upstream"},
		{"gateway: {upstream: 'api:8080'}", "/gateway/upstream"},
		{"gateway: {replicas: 0}", "/gateway/replicas"},
		{"gateway: {service: null}", "service"},
		{"gateway: {drainTimeoutSeconds: null}", "drainTimeoutSeconds"},
		{"gateway: {networkPolicy: {clients: null}}", "clients"},
		{"gateway: {config: {rutes: []}}", "rutes"},
		{"gateway: {config: {routes: [{public: true}]}}", "pattern"},
		{"gateway: {networkPolicy: {clients: all}}", "/gateway/networkPolicy/clients"},
		{gatewayWith("config: {limiter: 'a:1'}"), "gateway.config.limiter"},
		{gatewayWith("config: {upstream_key_file: a}"), "gateway.upstreamKey"},
		{gatewayWith("upstreamKey: {name: a}"), "gateway.upstreamKey: only customers"},
		{gatewayWith("config: {anonymous: {tier: gold}}"), "gateway.config.anonymous.tier"},
		{gatewayWith("nodes: {caSecret: a}"), "gateway.nodes.caSecret"},
		{gatewayWith("nodes: {clientSecret: a}"), "gateway.nodes.clientSecret"},
		{gatewayWith("") + "tls: {gateways: {secret: a, clientCA: b}}", "gateway.nodes.clientSecret"},
	} {
		v, err := common.ReadValues([]byte(withTiers(mistake.values)))
		if err != nil {
			t.Fatalf("%s: %v", mistake.values, err)
		}
		if _, err := render(v); err == nil {
			t.Errorf("%s: goes through", mistake.values)
		} else if !strings.Contains(err.Error(), mistake.names) {
			t.Errorf("%s: is not named by: %v", mistake.values, err)
		}
	}
}

// The chart takes each policy that a node takes.
func TestGoodPoliciesGoThrough(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
	for _, document := range []string{
		"tiers: {free: {windows: [{limit: 1000000000, per: 30d}, {limit: 5}]}}",
		"tiers: {free: {windows: [{limit: 10, per: 720h}, {limit: 5, per: 1h30m}, {limit: 4, per: 1.5s}, {limit: 1, per: 10000us}]}}",
		"tiers: {a: {concurrent: 100000, shadow: true, max_body: 1048576}, b: {concurrent: 0, max_body: 500kB}}",
		"tiers: {free: {meters: {search: [{limit: 10, per: 1m}], exports: none}, concurrent: none},\n" +
			"  enterprise: {windows: unlimited, meters: {search: unlimited, exports: unlimited}, concurrent: unlimited}}",
		"tiers: {free: {windows: [{limit: 1_000, per: 15 minutes}, {limit: '1_000_000', per: calendar month}], max_body: 25 MB}}",
		"keys: [{sha256: '" + hash + "', tier: pro, windows: unlimited, concurrent: unlimited}]",
		"key_lookup: {url: 'https://app', ttl: 5 minutes, max_stale: 1h}\ncall_limits: {per: hour}",
		"tiers: {free: null, pro: null, enterprise: null, only: {windows: [{limit: 1}]}}\ndefault_tier: null\nkeys: [{sha256: '" + hash + "'}]",
		"call_limits: {}",
		"organizations: {acme: {tier: pro}}\nkeys: [{sha256: '" + hash + "', tier: '@organization', organization: acme}]",
		"tiers: {pro: {meters: {tokens: [{limit: 9, per: 1d}]}}}\ncall_limits: {meters: {tokens: {limit: 99}}}",
		"tiers: {free: {meters: {tokens: none}}, pro: {meters: {tokens: unlimited}}}\n" +
			"default_tier: free\norganizations: {acme: {tier: pro, name: Acme}}\nkeys: [{sha256: '" + hash + "', name: Ann, meters: {tokens: [{limit: 9}]}}]",
		"tiers: {pro: {windows: [{limit: 5, per: calendar_day}], meters: {tokens: [{limit: 9, per: calendar_month}]}}}\n" +
			"organizations: {acme: {tier: pro, renews_on: 31}}\nkeys: [{sha256: '" + hash + "', renews_on: 1, windows: [{limit: 3, per: calendar_month}]}]",
		"organizations: {acme: {tier: pro, status: suspended}}\ncount_organizations: true",
		"default_tier: free\nkey_lookup: {url: 'http://app:8080/keys?v=1', prefixes: [sk_live_, k], ttl: 1s, max_stale: 2s, on_failure: default_tier}",
		"key_lookup: {url: 'https://app', changes_url: 'https://app/changes', ttl: 1d, max_stale: 30d, on_failure: deny}",
		"envoy: {charges: [{domain: llm, rule: user.tokens}], together: true}",
		"call_limits: {limit: 1000000000, per: 30d, concurrent: 0}",
		"keys: [{sha256: '" + strings.ToUpper(hash) + "', tier: pro, status: suspended, windows: [{limit: 3, per: 1s}], concurrent: 0}]\nrequire_known_keys: true",
	} {
		if !strings.HasPrefix(document, "tiers:") {
			document += "\n" + twoTiers
		}
		v, err := common.ReadValues([]byte("policy:\n  document:\n    " + strings.ReplaceAll(document, "\n", "\n    ")))
		if err != nil {
			t.Fatalf("%s: %v", document, err)
		}
		files, err := render(v)
		if err != nil {
			t.Errorf("%s: %v", document, err)
			continue
		}
		if err := checkPolicy(t, files["sluice/templates/policy.yaml"]); err != nil {
			t.Errorf("%s: a node refuses it: %v", document, err)
		}
	}
}

// checkPolicy returns why a node would refuse the policy in a rendered ConfigMap.
func checkPolicy(t *testing.T, configMap string) error {
	var of core.ConfigMap
	if err := yaml.Unmarshal([]byte(configMap), &of); err != nil {
		return err
	}
	file := filepath.Join(t.TempDir(), "policy.yaml")
	if err := os.WriteFile(file, []byte(of.Data["policy.yaml"]), 0o600); err != nil {
		return err
	}
	if out, err := exec.Command(binary, "policy", "check", file).CombinedOutput(); err != nil {
		return errors.New(string(out))
	}
	return nil
}
