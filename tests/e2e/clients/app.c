/* The test application. `app pause` only waits. Otherwise it is an HTTP server that its environment configures:
 *
 *   PORT          the port to listen on (default: 8080)
 *   START_S       the seconds before it listens
 *   BACKEND_URL   a backend that it calls for every request except /healthz
 *   RESOLVE       if set, it looks the backend up on every call instead of once
 *   IGNORE_TERM   if set, it ignores SIGTERM; otherwise it stops listening, finishes its requests and exits
 *
 * Every response names the pod.
 */
#include <netdb.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static char backend_host[200], backend_port[8], pod[64];
static struct sockaddr backend_address;
static volatile int listener = -1, is_resolved, is_stopping;

static int setting(const char *name, int fallback) { return getenv(name) ? atoi(getenv(name)) : fallback; }

static void stop(int signal_number) {
    if (listener < 0) _exit(0);
    is_stopping = 1;
    shutdown(listener, SHUT_RDWR);
}

static int call_backend(void) {
    if (!is_resolved || getenv("RESOLVE")) {
        struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *addresses;
        if (getaddrinfo(backend_host, backend_port, &hints, &addresses)) return 0;
        backend_address = *addresses->ai_addr;
        is_resolved = 1;
        freeaddrinfo(addresses);
    }
    struct timeval timeout = {.tv_sec = 2};
    char response[512] = "", request[] = "GET / HTTP/1.1\r\nHost: backend\r\n\r\n";
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    int ok = !connect(connection, &backend_address, sizeof backend_address) &&
             write(connection, request, strlen(request)) > 0 && read(connection, response, sizeof response) > 0 &&
             !strncmp(response, "HTTP/1.1 200", 12);
    close(connection);
    return ok;
}

static void *serve(void *argument) {
    int connection = (long)argument;
    char request[1024];
    while (read(connection, request, sizeof request) > 0) {
        int ok = !*backend_host || !strncmp(request, "GET /healthz", 12) || call_backend();
        const char *status = ok ? "200 OK" : "503 Unavailable";
        dprintf(connection, "HTTP/1.1 %s\r\nX-Pod: %s\r\nContent-Length: 0\r\n\r\n", status, pod);
    }
    close(connection);
    return NULL;
}

int main(int argument_count, char **arguments) {
    const char *backend_url = getenv("BACKEND_URL");
    if (backend_url) sscanf(backend_url, "http://%199[^:]:%7[0-9]", backend_host, backend_port);
    gethostname(pod, sizeof pod);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGTERM, getenv("IGNORE_TERM") ? SIG_IGN : stop);
    while (argument_count > 1) pause();
    sleep(setting("START_S", 0));

    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(setting("PORT", 8080))};
    listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    if (bind(listener, (void *)&address, sizeof address) || listen(listener, 128)) return 2;
    while (!is_stopping) {
        pthread_t thread;
        long connection = accept(listener, NULL, NULL);
        if (connection >= 0 && !pthread_create(&thread, NULL, serve, (void *)connection)) pthread_detach(thread);
    }
    usleep(200000);
    return 0;
}
