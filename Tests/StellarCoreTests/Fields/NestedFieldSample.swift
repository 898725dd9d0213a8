/// An app with every nested field of version 0.6, as that version encodes it. Only white space was added.
///
/// Do not change it: the specification hashes of running containers depend on these bytes.
enum NestedFieldSample {
    static let text = """
        {
          "name": "shop",
          "services": [
            {
              "name": "web", "image": "docker.io/library/nginx:1",
              "process": {
                "uid": 1, "gid": 2, "entrypoint": ["run"], "command": ["db://me:pw@db"], "env": ["A=1"],
                "workdir": "/w"
              },
              "labels": ["team=blue"],
              "mounts": [
                {"type": "bind", "source": "/srv", "destination": "/proc/a", "options": ["ro"], "create": true},
                {"type": "tmpfs", "source": "tmpfs", "destination": "/tmp"}
              ],
              "endpoints": [
                {
                  "service": "http", "protocol": "http", "host": "b.example.com", "port": 81,
                  "config": {"path": "/api", "tls": true}
                },
                {"service": "dns", "protocol": "udp", "port": 53},
                {
                  "service": "www", "protocol": "http", "host": "a.example.com", "port": 80,
                  "config": {
                    "path": "/p", "strip_path": true, "tls": {"certificate": "/c", "key": "/k"}, "policy": "ip_hash",
                    "upstream": "https", "insecure_skip_verify": true, "timeouts": "1s", "proxy_try_duration": "2s",
                    "proxy_fail_timeout": "3s", "limits": "1MB", "proxy_upstream_headers": {"A": "{env.A}"},
                    "headers": {"B": "2"}, "allow": ["10.0.0.0/8"],
                    "basic_auth": {"me": "$2a$14$xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"},
                    "forward_auth": {"service": "api", "port": 9, "path": "/verify", "copy_headers": ["User"]},
                    "maintenance_page": "<p>Soon</p>", "compress": true, "caddy": ["encode gzip"]
                  }
                },
                {
                  "service": "old", "protocol": "http", "host": "c.example.com", "port": 80,
                  "config": {"tls": false, "redirect": "https://a.example.com"}
                }
              ],
              "ports": ["8080:80", {"port": "127.0.0.1:53:53/udp", "mode": "host"}], "replicas": 2,
              "placement_preference": {
                "node_ids": ["n1"], "labels": {"disk": "ssd"}, "spread": ["zone"], "max_replicas_per_node": 3
              },
              "networks": ["front", {"name": "back", "external": true, "internal": true, "aliases": ["site"]}],
              "restart": {"condition": "on-failure", "max_retries": 4, "delay": "2s", "max_delay": "3s"},
              "update": {
                "max_parallel": 2, "order": "stop_first", "min_healthy_time": "1s", "progress_deadline": "1m0s",
                "on_failure": "pause"
              },
              "resources": {"cpu": "500m", "memory": 67108864, "pids": 20000, "oom_score_adj": -5},
              "reservations": {"cpu": "250m", "memory": 33554432},
              "health_check": {
                "type": "http", "port": 80, "path": "/h?key=1", "headers": {"C": "3"}, "status": "204-204",
                "body": "ok", "interval": "1s", "timeout": "2s", "start_period": "3s", "start_interval": "4s",
                "retries": 5
              },
              "capabilities": {"add": ["CAP_NET_ADMIN"], "drop": ["CAP_CHOWN"]},
              "logging": {"max_size": 1048576, "max_files": 2},
              "pre_start": [
                {"command": ["migrate"], "user": "me", "workdir": "/m", "env": ["B=2"], "timeout": "5s"}
              ]
            },
            {
              "name": "db", "image": "docker.io/library/postgres:17",
              "process": {"user": "pg:pg", "args": ["postgres"]},
              "volumes": [
                {"name": "data", "destination": "/data"},
                {
                  "name": "conf", "destination": "/sys/conf", "read_only": true, "subpath": "a/b", "source": "./conf",
                  "seed": "sha256:0000000000000000000000000000000000000000000000000000000000000000", "external": true,
                  "nocopy": true, "scope": "app"
                }
              ],
              "standby": {"copies": 2, "every": "1m0s", "start_alone_after": "2m0s"}, "restart": false,
              "health_check": {
                "type": "exec", "command": ["ready"], "interval": "30s", "timeout": "5s", "retries": 3
              },
              "files": [
                {"source": "./a", "destination": "/a", "read_only": true},
                {"content": "text", "destination": "/dev/b", "mode": "0640", "uid": 3, "gid": 4},
                {
                  "digest": "sha256:1111111111111111111111111111111111111111111111111111111111111111",
                  "destination": "/c"
                }
              ],
              "secrets": ["one", {"name": "two", "destination": "/proc/two", "mode": "0400", "uid": 5, "gid": 6}],
              "backup": {"dump": ["/bin/sh", "-c", "pg_dumpall"], "restore": ["psql"], "replaces": ["data"]}
            },
            {
              "name": "api", "image": "pushed.stellar/build/api:latest", "restart": "on-failure",
              "health_check": {
                "type": "grpc", "port": 9, "service": "shop.Cart", "interval": "30s", "timeout": "5s", "retries": 3
              },
              "build": {
                "context": "./api", "dockerfile": "Api", "target": "prod", "args": ["C=3"],
                "additional_contexts": {"lib": "./lib"}, "secrets": {"token": {"file": "./token"}},
                "ssh": {"default": ""}, "network": "none", "extra_hosts": ["db=10.0.0.5"], "pull": true,
                "no_cache": true
              }
            },
            {
              "name": "report", "image": "pushed.stellar/build/report:latest",
              "job": {"schedule": "0 3 * * *", "timezone": "Europe/Berlin", "retries": 2, "timeout": "1m0s"},
              "build": {"context": ".", "dockerfile_inline": "FROM a"}
            },
            {
              "name": "task", "image": "pushed.stellar/build/task:latest", "job": {"manual": true},
              "build": {"context": "./task"}
            },
            {
              "name": "quiet", "image": "docker.io/library/a:latest", "standby": {"copies": 1, "every": "5m0s"},
              "health_check": {"type": "none"}, "backup": false
            }
          ]
        }
        """

    /// The specification hash of each service.
    static let hashes = [
        "cfa99920704b2bed", "0cd7b6d73dce5497", "62bc759f445f1d58", "844d41d352a0fb8e", "fabf61c0fd730406",
        "cbfddc47f2568efc",
    ]
}
