//! The labels, for people.

/// All labels that apps may have, each with what it says. Up to SERVER_WEIGHT, they are those of marathon-lb.
pub const LIST: &str = "\
App labels:
  HAPROXY_GROUP               load balancers (--group) that serve the app, separated by commas
  HAPROXY_APP_ID              id to match in the header X-Marathon-App-Id. Default: the app's id
  HAPROXY_DEPLOYMENT_GROUP    name shared by the two apps of a blue/green deployment. Related
                              labels: ..._ALT_PORT, _COLOUR, _STARTED_AT, _TARGET_INSTANCES,
                              _NEW_INSTANCES
Port labels (0 is the app's first port):
  HAPROXY_0_VHOST             host names, separated by commas. Wildcards such as *.example.com
                              work
  HAPROXY_0_PATH              path prefixes, separated by spaces. Put -i first to ignore case
  HAPROXY_0_BACKEND_WEIGHT    priority if several services match a request. The highest wins
  HAPROXY_0_GROUP             load balancers that serve this port
  HAPROXY_0_ENABLED           whether to serve this port: true or false
  HAPROXY_0_PORT              port that HAProxy listens on. Default: the service port
  HAPROXY_0_BIND_ADDR         address that HAProxy listens on. Default: --bind
  HAPROXY_0_BIND_OPTIONS      extra options for HAProxy's bind line
  HAPROXY_0_SSL_CERT          certificates below --certificate-root, separated by commas
  HAPROXY_0_ACME              whether to get certificates for the host names from marathon-lite's
                              --acme-server
  HAPROXY_0_MODE              http or tcp. Always http with a VHOST. Default: http with an HTTP
                              health check
  HAPROXY_0_BALANCE           balancing method: roundrobin, leastconn, source, uri, random ...
  HAPROXY_0_STICKY            whether each client stays on the same instance
  HAPROXY_0_AUTH              basic authentication: realm:user:hash
  HAPROXY_0_REDIRECT_TO_HTTPS
                              whether to redirect HTTP to HTTPS
  HAPROXY_0_USE_HSTS          whether to tell browsers to always use HTTPS
  HAPROXY_0_HTTP_BACKEND_PROXYPASS_PATH
                              path prefix to remove from requests
  HAPROXY_0_HTTP_BACKEND_REVPROXY_PATH
                              path prefix to add to the app's redirects
  HAPROXY_0_HTTP_BACKEND_REDIR
                              redirect target for the root path
  HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL
                              networks that may connect
  HAPROXY_0_BACKEND_HEALTHCHECK_PORT_INDEX
                              index of the port for HAProxy's own health check
  HAPROXY_0_SERVER_WEIGHT     weight of each instance, 0 to 256
  HAPROXY_0_BACKEND_PROTOCOL  protocol of the instances: http, http2 or grpc. Default: http
  HAPROXY_0_BACKEND_TLS       whether to connect to the instances with TLS. Default: true for an
                              HTTP port with an HTTPS health check
  HAPROXY_0_BACKEND_PROXY_PROTOCOL
                              version of the PROXY protocol to send to the instances: v1 or v2
  HAPROXY_0_TIMEOUT_SERVER    how long a request may be idle, such as 10m. Default: 50s, or 1h for
                              grpc
  HAPROXY_0_TIMEOUT_TUNNEL    how long a websocket or TCP connection may be idle. Default: 1h
A port is not served if its labels contain HAProxy configuration, such as HAPROXY_0_BACKEND_HEAD.
To serve it, pass --ignore-template-labels and put that configuration in --templates.";
