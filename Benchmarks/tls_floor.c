// Measures the minimum cost of a client certificate for a new process: initializing OpenSSL, loading the certificates
// and the key, and one in-memory handshake.
//
//     tls_floor PEM     prints microseconds. PEM contains a certificate, its CA certificate and its key, in this order.

#include <openssl/ssl.h>
#include <stdlib.h>
#include <time.h>

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

// Reads the next block of a PEM file as DER, and returns its length.
static long next(BIO *file, const unsigned char **bytes) {
    char *label, *header;
    long count;
    if (!PEM_read_bio(file, &label, &header, (unsigned char **)bytes, &count)) exit(1);
    return count;
}

int main(int count, char **words) {
    if (count != 2) return 64;
    long start = now();
    // Both sides share one context, because a real server has created its context before the client starts.
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    // Decode each block once, as a known type. OpenSSL's file loading functions take twice as long.
    BIO *file = BIO_new_file(words[1], "r");
    const unsigned char *bytes;
    long length = next(file, &bytes);
    if (!SSL_CTX_use_certificate_ASN1(context, (int)length, bytes)) return 1;
    length = next(file, &bytes);
    if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(context), d2i_X509(NULL, &bytes, length))) return 1;
    length = next(file, &bytes);
    if (!SSL_CTX_use_PrivateKey_ASN1(EVP_PKEY_EC, context, bytes, length)) return 1;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, NULL);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_num_tickets(context, 0);
    SSL *client = SSL_new(context), *server = SSL_new(context);
    BIO *near, *far;
    BIO_new_bio_pair(&near, 0, &far, 0);
    SSL_set_bio(client, near, near);
    SSL_set_bio(server, far, far);
    // The first call on each side stops to wait for the peer. The second completes the handshake.
    if (SSL_connect(client) >= 0 || SSL_accept(server) >= 0) return 1;
    if (SSL_connect(client) != 1 || SSL_accept(server) != 1) return 1;
    printf("%ld\n", now() - start);
}
