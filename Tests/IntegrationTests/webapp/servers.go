package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/h2c"
	"golang.org/x/net/websocket"
)

// serve exits immediately on SIGTERM, so it drops any request that a proxy still sends.
func serve(port string) {
	var uploads, closed atomic.Int64
	http.HandleFunc("/", func(out http.ResponseWriter, request *http.Request) {
		fmt.Fprintln(out, request.Proto, request.TLS != nil)
	})
	http.HandleFunc("/echo", func(out http.ResponseWriter, request *http.Request) {
		fmt.Fprintln(out, request.Header.Get("X-Echo"))
	})
	http.HandleFunc("/forwarded", func(out http.ResponseWriter, request *http.Request) {
		fmt.Fprintln(out, request.Host, request.Header.Get("X-Forwarded-Proto"), request.Header.Get("X-Forwarded-For"))
	})
	http.HandleFunc("/headers", func(out http.ResponseWriter, request *http.Request) { fmt.Fprint(out, request.Header) })
	http.HandleFunc("/verify", func(out http.ResponseWriter, request *http.Request) {
		if request.Header.Get("Token") == "" && request.Header.Get("X-Forwarded-Host") != "public.test" {
			out.WriteHeader(http.StatusUnauthorized)
			return
		}
		out.Header().Set("Remote-User", "ann")
	})
	http.HandleFunc("/quiet", func(out http.ResponseWriter, request *http.Request) {
		out.Header().Set("Content-Type", "text/event-stream")
		out.(http.Flusher).Flush()
		<-request.Context().Done()
	})
	http.HandleFunc("/name", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprintln(out, must(os.Hostname())) })
	http.HandleFunc("/peer", func(out http.ResponseWriter, request *http.Request) { fmt.Fprintln(out, request.RemoteAddr) })
	http.HandleFunc("/close", func(http.ResponseWriter, *http.Request) {
		closed.Add(1)
		panic(http.ErrAbortHandler)
	})
	http.HandleFunc("/closed", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, closed.Load()) })
	http.HandleFunc("/silent", func(_ http.ResponseWriter, request *http.Request) { <-request.Context().Done() })
	http.HandleFunc("/smuggled", func(http.ResponseWriter, *http.Request) { log.Print("smuggled") })
	http.Handle("/socket", websocket.Handler(func(socket *websocket.Conn) { io.Copy(socket, socket) }))
	http.HandleFunc("/events", func(out http.ResponseWriter, request *http.Request) {
		out.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(out, "data: first\n\n")
		out.(http.Flusher).Flush()
		<-request.Context().Done()
	})
	http.HandleFunc("/upload", func(out http.ResponseWriter, request *http.Request) {
		uploads.Add(1)
		defer uploads.Add(-1)
		count, _ := io.Copy(io.Discard, request.Body)
		fmt.Fprint(out, count)
	})
	http.HandleFunc("/mirror", func(out http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		out.Write(body)
	})
	http.HandleFunc("/uploads", func(out http.ResponseWriter, _ *http.Request) { fmt.Fprint(out, uploads.Load()) })
	secure := httptest.Server{Listener: must(net.Listen("tcp", ":8443")), Config: &http.Server{}}
	secure.StartTLS()
	log.Fatal(http.ListenAndServe(":"+port, h2c.NewHandler(http.DefaultServeMux, &http2.Server{})))
}

// limit rejects orders with the rate limit error of RFC 8555, section 6.6.
func limit(address, authority, certificate, key, file string) {
	proxy := httputil.NewSingleHostReverseProxy(must(url.Parse(authority)))
	proxy.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	http.HandleFunc("/", func(out http.ResponseWriter, request *http.Request) {
		time.Sleep(500 * time.Millisecond)
		if _, err := os.Stat(file); err == nil || !strings.HasPrefix(request.URL.Path, "/order") {
			proxy.ServeHTTP(out, request)
			return
		}
		out.Header().Set("Content-Type", "application/problem+json")
		out.WriteHeader(http.StatusTooManyRequests)
		fmt.Fprint(out, `{"type": "urn:ietf:params:acme:error:rateLimited", "detail": "too many orders", "status": 429}`)
	})
	log.Fatal(http.ListenAndServeTLS(address, certificate, key, nil))
}
