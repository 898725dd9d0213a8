import StellarNet
import Testing

@Suite struct HTTPResponseTests {
    private func response(_ text: String) -> HTTPResponse? { HTTPResponse(Array(text.utf8)) }

    @Test(arguments: [
        ("HTTP/1.1 200 OK\r\nA: b\r\n\r\nall", 200, "all"), ("HTTP/1.0 404\r\n\r\n", 404, ""),
        ("HTTP/1.1 103 Early Hints\r\nLink: x\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", 204, ""),
        (
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nall\r\n4;x=y\r\n of \r\n2\r\nit\r\n0\r\n\r\n",
            200, "all of it"
        ),
        // Not all has arrived.
        ("HTTP/1.1 200 OK\r\ntransfer-encoding:Chunked\r\n\r\n10\r\nall", 200, "all"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n7fffffffffffffff\r\nall", 200, "all"),
        ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n-3\r\nall", 200, ""),
    ])
    func parsesValidResponses(_ text: String, _ status: Int, _ body: String) {
        let response = response(text)
        #expect(response?.status == status && response?.body == Array(body.utf8))
    }

    @Test(arguments: [
        "", "HTTP/1.1 200 OK\r\n", "HTTP/2 200\r\n\r\n", "HTTP/1.1 abc\r\n\r\n", "HTTP/1.1 999 x\r\n\r\n",
        "220 mail ready\r\n\r\n",
        "HTTP/1.1 100 Continue\r\n\r\n", "\r\n\r\n",
    ])
    func rejectsInvalidResponses(_ text: String) {
        #expect(response(text) == nil)
    }
}
