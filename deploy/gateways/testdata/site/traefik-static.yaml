entryPoints:
  site:
    address: 127.0.0.1:8080
{{if .Sample}}
    {{copy "traefik-static.yaml" "asDefault" "providers:"}}
{{copy "traefik-static.yaml" "experimental:" ""}}
{{end}}
providers:
  file: {filename: traefik.yaml}
