//go:build docker && linux

package docker_test

import (
	"fmt"
	"strings"
	"testing"
)

const (
	install = "docs/install.md"
	// loadNewImage replaces the image that the Dockerfile has built with the one that make image packs.
	loadNewImage = "docker load --input bin/docker/sluice.tar"
	// monthlyCount prints how much of its month the key sk_live_abc has used.
	monthlyCount = `sluice inspect --key sk_live_abc --output json | jq '"used \(.windows[] | select(.calendar) | .used)"'`
	awaitHTTP    = "curl --fail --silent 127.0.0.1:7080/readyz"
	check        = `curl --fail --silent 127.0.0.1:7080/v1/check -H 'Content-Type: application/json' -d '{"key": "sk_live_abc", "cost": 3}' | jq .decision.allowed`
)

func startWithImage(t *testing.T) *machine {
	m := startMachine(t)
	m.run(step(t, install, "docker build"))
	return m
}

func TestTheCommandToTryTheImage(t *testing.T) {
	m := startWithImage(t)
	m.run(strings.Replace(step(t, install, "docker run --rm"), "docker run", "docker run --detach", 1))
	m.await(awaitHTTP)
	m.expect(check, "true")
	m.expect("bin/docker/sluice check --key k", "allowed")
}

func TestAPublishedPortThatIsOnLoopbackIsExplained(t *testing.T) {
	m := startWithImage(t)
	m.run("docker run --name sluice --detach --publish 127.0.0.1:7070:7070 sluice:devel")
	m.await("docker exec sluice sluice ready")
	m.expect("docker logs sluice 2>&1", "listening only on this container's loopback")
	m.expect("! bin/docker/sluice check --key k 2>&1", "the node must listen on 0.0.0.0")
}

func TestOneNodeKeepsItsCountsInANewContainer(t *testing.T) {
	m := startWithImage(t)
	start := step(t, install, "--volume sluice-data")
	m.run(step(t, install, "~/sluice-docker") + start)
	m.await(awaitHTTP)
	m.expect(check, "true")

	checkFiles := strings.Replace(step(t, "docs/operations.md", "--volumes-from"), "NEW", "sluice:devel", 1)
	m.run(checkFiles)
	m.run("cd ~/sluice-docker/config && cp policy.yaml ../good.yaml && echo 'misspelled: 1' >>policy.yaml")
	m.expect("! {\n"+checkFiles+"} 2>&1", "misspelled")
	m.run("cd ~/sluice-docker/config && cp ../good.yaml policy.yaml")

	for _, remove := range []string{"docker stop sluice && docker rm sluice && " + loadNewImage, "docker rm --force sluice"} {
		m.run(remove + "; config=~/sluice-docker/config; " + start)
		m.await(awaitHTTP)
		m.expect("docker exec sluice "+monthlyCount, `"used 3"`)
		m.expect("docker exec sluice sluice status", "healthy: ")
	}

	m.run(`sed -i 's/limit: 1000,/limit: 777,/' ~/sluice-docker/config/policy.yaml && docker exec sluice sluice reload`)
	m.expect("docker exec sluice sluice inspect --key sk_live_abc", "777")

	m.run("docker rm --force sluice && docker volume rm sluice-data; config=~/sluice-docker/config; " + start)
	m.await(awaitHTTP) // the packed image has its own data directory for a new volume
}

func TestComposeKeepsAMonthlyCountWithANewImage(t *testing.T) {
	const compose = "docker compose -f deploy/compose.yaml "
	// Compose builds only missing images, which would need a newer Docker than Debian's.
	const useImage = "for n in 1 2 3; do docker tag sluice:devel sluice-node-$n; done"
	m := startWithImage(t)
	upAndRequest := func(count int) {
		t.Helper()
		m.expect(step(t, install, "docker compose"), "HTTP/1.1 200")
		m.expect(compose+"exec -T node-2 "+monthlyCount, fmt.Sprintf(`"used %d"`, count))
	}
	m.run(useImage)
	upAndRequest(1)
	m.expect("curl --silent --user any:sluice-demo-token --output /dev/null --write-out '%{http_code}' 127.0.0.1:7090/statusz", "200")

	m.run(compose + "down; " + loadNewImage + "; " + useImage)
	upAndRequest(2)

	// Now without down, and with the builder that newer versions of Docker use by default.
	m.run("export DOCKER_BUILDKIT=1; " + step(t, install, "docker build") + useImage)
	upAndRequest(3)
	m.await(compose + "exec -T node-1 sluice status --members 3")
}

// The first node of the systemd example runs in Docker, and serves the scripts of docs/support.md.
func TestANodeOfAClusterOnSeveralMachines(t *testing.T) {
	const asOperator = `sluice() { docker exec --interactive sluice sluice "$@"; }; cd; `
	m := startWithImage(t)
	m.run(step(t, install, "authority nodes") + without(step(t, install, "make deb"), "make") + `cp -r "$setup" ~/sluice-files`)
	m.run(step(t, install, "useradd") + without(step(t, install, "name=node-1"), "sudo apt", "sudo systemctl") + step(t, install, "--env-file"))
	m.await("docker exec sluice sluice ready")

	m.run(asOperator + `echo '{"id": "org_17", "tier": "pro", "renews_on": 17}' >organizations.jsonl
		sluice usage set --organization org_17 --tier pro --renews-on 17 --used 42`)
	m.expect(asOperator+`export -f sluice; ln -s "$OLDPWD/deploy" .; `+step(t, "docs/support.md", "export.sh")+"cat usage.csv", `"org_17","requests","month",42,"pro",17`)
}
