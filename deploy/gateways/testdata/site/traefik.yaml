# Traefik serves no files, so the test runs a file server.
http:
  routers:
    pages: {rule: PathPrefix(`/`), middlewares: [cors], service: pages}
    old: {rule: Path(`/old`), priority: 100, middlewares: [cors, to-new], service: pages}
    static: {rule: PathPrefix(`/static/`), middlewares: [cors, error-page], service: files}
    broken: {rule: PathPrefix(`/broken/`), middlewares: [cors, error-page], service: broken}
    admin: {rule: PathPrefix(`/admin/`), middlewares: [password], service: pages}
    internal: {rule: PathPrefix(`/internal/`), middlewares: [office], service: pages}

    api: {rule: PathPrefix(`/api/`), middlewares: [cors, error-page], service: api}
    api-admin: {rule: PathPrefix(`/api/admin/`), middlewares: [password], service: api}
    api-internal: {rule: PathPrefix(`/api/internal/`), middlewares: [office], service: api}
    v1:
      rule: PathPrefix(`/v1/`)
      middlewares: [cors, to-items]
      service: api
{{if .Spellings}}
    {{traefikPage "respelled:\n" "\n  middlewares:"}}
{{end}}
  middlewares:
{{if .Spellings}}
    {{traefikPage "not-found:" "\n"}}
{{end}}
    cors: {headers: {accessControlAllowOriginList: ["https://shop.example"], accessControlExposeHeaders: [{{.Exposed}}]}}
    to-new: {replacePath: {path: /new}}
    to-items: {replacePath: {path: /api/items}}
    error-page: {errors: {status: ["404", "502"], service: files, query: /static/error.html}}
    password: {basicAuth: {usersFile: {{.Root}}/passwords}}
    office: {ipAllowList: {sourceRange: [192.0.2.0/24]}}
  services:
    api: {loadBalancer: {servers: [{url: "http://{{.API}}"}]}}
    pages: {loadBalancer: {servers: [{url: "http://127.0.0.1:9000"}]}}
    broken: {loadBalancer: {servers: [{url: "http://127.0.0.1:9001"}]}}
    files: {loadBalancer: {servers: [{url: "{{.FileServer}}"}]}}
