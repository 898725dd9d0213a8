package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/net/websocket"
)

func client(isHTTP2, keepsAlive bool) *http.Client {
	return &http.Client{Timeout: 5 * time.Minute, Transport: &http.Transport{
		Dial:              func(string, string) (net.Conn, error) { return net.Dial("tcp", "127.0.0.1:443") },
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
		ForceAttemptHTTP2: isHTTP2,
		DisableKeepAlives: !keepsAlive,
	}}
}

func text(response *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("status %d", response.StatusCode)
	}
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func connect(host string) net.Conn {
	return must(tls.Dial("tcp", "127.0.0.1:443", &tls.Config{ServerName: host, InsecureSkipVerify: true}))
}

func openSocket(host string) *websocket.Conn {
	return must(websocket.NewClient(must(websocket.NewConfig("wss://"+host+"/socket", "https://"+host)), connect(host)))
}

func echo(socket *websocket.Conn) (answer string, err error) {
	socket.SetDeadline(time.Now().Add(time.Minute))
	if err = websocket.Message.Send(socket, "echo"); err == nil {
		err = websocket.Message.Receive(socket, &answer)
	}
	return
}

// streams hangs if the proxy buffers: the event stream is endless, and the upload waits until its first part has
// arrived.
func streams(host, size string) {
	web, site := client(false, true), "https://"+host
	fmt.Println(must(echo(openSocket(host))))
	fmt.Print(must(bufio.NewReader(must(web.Get(site + "/events")).Body).ReadString('\n')))
	reader, writer := io.Pipe()
	go func() {
		const start = 1 << 16
		zeros := must(os.Open("/dev/zero"))
		must(io.CopyN(writer, zeros, start))
		for must(text(web.Get(site+"/uploads"))) == "0" {
			time.Sleep(10 * time.Millisecond)
		}
		must(io.CopyN(writer, zeros, must(strconv.ParseInt(size, 10, 64))-start))
		writer.Close()
	}()
	fmt.Println(must(text(web.Post(site+"/upload", "", reader))))
}

func attack(host string) {
	get := func(name string) string { return "GET / HTTP/1.1\r\nHost: " + name + "\r\n" }
	inner := "GET /smuggled HTTP/1.1\r\nHost: other.test\r\n\r\n"
	post := fmt.Sprintf("POST /upload HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n", host, 5+len(inner))
	for _, request := range []string{
		get("../../") + "\r\n",
		get("..") + "\r\n",
		get("127-0-0-1.address") + "\r\n",
		get(host+".https.route") + "\r\n",
		get(host) + "Host: other.test\r\n\r\n",
		get(host) + "X-Long: " + strings.Repeat("x", 100_000) + "\r\n\r\n",
		post + "Content-Length: 5\r\n\r\n0\r\n\r\n" + inner,
		post + "Transfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + inner,
	} {
		connection := connect(host)
		must(io.WriteString(connection, request))
		fmt.Println(must(http.ReadResponse(bufio.NewReader(connection), nil)).StatusCode)
	}
	for _, name := range []string{"../hosts/" + host, "../admin.sock", "x/../" + host, "*", "other.test"} {
		if _, err := tls.Dial("tcp", "127.0.0.1:443", &tls.Config{ServerName: name, InsecureSkipVerify: true}); err == nil {
			log.Fatal("a certificate for ", name)
		}
	}
}

// Posts an empty, small, large or chunked body, depending on turn, and checks that all of it arrived. Neither this client
// nor the proxy repeats a POST that was sent.
func post(web *http.Client, host string, turn int) (string, error) {
	size := []int{0, 500, 150_000, 500}[turn%4]
	var body io.Reader = strings.NewReader(strings.Repeat("x", size))
	if turn%4 == 3 {
		body = io.MultiReader(body) // Hides the length.
	}
	received, err := text(web.Post("https://"+host+"/upload", "", body))
	if err == nil && received != strconv.Itoa(size) {
		err = fmt.Errorf("sent %d bytes, and the app received %s", size, received)
	}
	return received, err
}

// load's last output line has the number of requests, failures and closed websockets, and the p99 latency in
// microseconds.
func load(host, other, pause string) {
	running, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var (
		all            sync.WaitGroup
		lock           sync.Mutex
		times          []int
		failed, closed int
	)
	repeat := func(failures *int, step func() (string, error)) {
		defer all.Done()
		for running.Err() == nil {
			start := time.Now()
			_, err := step()
			lock.Lock()
			if err != nil {
				*failures++
				log.Print(err)
			}
			if failures == &failed {
				times = append(times, int(time.Since(start).Microseconds()))
			}
			lock.Unlock()
			if err != nil && failures == &closed {
				return
			}
			time.Sleep(must(time.ParseDuration(pause)))
		}
	}
	for index, web := range []*http.Client{client(false, true), client(false, false), client(true, true), client(true, false)} {
		web, socket, turn := web, openSocket(other), index
		all.Add(2)
		go repeat(&failed, func() (string, error) { turn++; return post(web, host, turn) })
		go repeat(&closed, func() (string, error) { return echo(socket) })
	}
	fmt.Println("ready")
	all.Wait()
	sort.Ints(times)
	fmt.Println(len(times), failed, closed, times[len(times)*99/100])
}

// Go's dialer would try a name's other addresses, but many clients do not.
func resolve(place string) {
	name, port, _ := strings.Cut(place, ":")
	web := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	request := func() error {
		addresses, err := net.DefaultResolver.LookupIP(context.Background(), "ip4", name+".")
		if err == nil {
			_, err = text(web.Post("http://"+addresses[rand.Intn(len(addresses))].String()+":"+port, "", strings.NewReader("body")))
		}
		return err
	}
	for request() != nil {
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println("ready")
	for range time.Tick(10 * time.Millisecond) {
		// The promise is for requests of less than 250 ms; a busy machine can stop this process for longer.
		start := time.Now()
		if err := request(); err != nil && time.Since(start) < 250*time.Millisecond {
			log.Print(err)
		}
	}
}

// hold resolves a name once, as nginx does, and then sends requests to that address.
func hold(place string) {
	address, err := net.ResolveTCPAddr("tcp4", place)
	if err != nil {
		log.Fatal(err)
	}
	web := &http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	request := func() (time.Duration, error) {
		start := time.Now()
		_, err := text(web.Post("http://"+address.String(), "", strings.NewReader("body")))
		return time.Since(start), err
	}
	for _, err := request(); err != nil; _, err = request() {
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println("ready")
	for range time.Tick(10 * time.Millisecond) {
		// An accepted request has 250 ms before its replica stops, and a busy machine can take longer.
		took, err := request()
		var failure *net.OpError
		if err != nil && (took < 250*time.Millisecond || errors.As(err, &failure) && failure.Op == "dial") {
			log.Print(err)
		}
	}
}

func get(url string) {
	if _, err := text(http.Get(url)); err != nil {
		log.Fatal(err)
	}
}
