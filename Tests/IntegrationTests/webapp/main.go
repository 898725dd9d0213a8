// A web app and its clients, for tests and benchmarks of the proxy. Clients connect to 127.0.0.1.
package main

import (
	"fmt"
	"log"
	"os"
)

const usage = `usage:
  webapp serve PORT                 HTTP/1.1 and h2c on PORT, HTTPS on 8443
  webapp streams HOST BYTES         tries a websocket, server-sent events and an upload
  webapp attack HOST                sends requests that no browser sends, and prints their statuses
  webapp load HOST OTHER PAUSE      requests pages of HOST, with websockets open to OTHER, until SIGTERM
  webapp resolve NAME:PORT          requests pages, each after a query for the name, and logs those that fail
  webapp hold NAME:PORT             the same, but resolves the name only once
  webapp get URL                    requests a page, and fails if it cannot
  webapp limit ADDRESS URL CERTIFICATE KEY FILE
                                    a slow front of an ACME authority, which refuses orders until FILE exists`

func main() {
	words := os.Args[1:]
	switch count := len(words); {
	case count == 2 && words[0] == "serve":
		serve(words[1])
	case count == 3 && words[0] == "streams":
		streams(words[1], words[2])
	case count == 2 && words[0] == "attack":
		attack(words[1])
	case count == 4 && words[0] == "load":
		load(words[1], words[2], words[3])
	case count == 2 && words[0] == "resolve":
		resolve(words[1])
	case count == 2 && words[0] == "hold":
		hold(words[1])
	case count == 2 && words[0] == "get":
		get(words[1])
	case count == 6 && words[0] == "limit":
		limit(words[1], words[2], words[3], words[4], words[5])
	default:
		fmt.Println(usage)
		os.Exit(64)
	}
}

func must[Value any](value Value, err error) Value {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
