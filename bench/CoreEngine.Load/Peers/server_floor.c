// The least that a server must do to reply after a majority's durable write. It stores no keys and has no checksums.
// The leader reads all ready clients, sends their bytes to two followers, writes them, waits for one follower, and
// replies OK to every complete command. All sockets are on loopback.
// Usage: server_floor DIRECTORY PEER_PORT [CLIENT_PORT]. A follower has no client port.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, READ_BYTES = 128 << 10, BATCH_BYTES = 4 << 20, LOG_BYTES = 16 << 20 };
enum { FOLLOWERS = 2, DESCRIPTORS_MAX = 1024, REPLY_BYTES = 5, REPLIES_MAX = 1024, CONNECT_TRIES = 3000 };

// How far a client's RESP arrays have been scanned. A read may end anywhere.
struct client {
    long arguments;
    long body_bytes;
    long number;
    long unanswered;
    char line_type;
};

static _Alignas(PAGE_BYTES) char batch[BATCH_BYTES];
static char replies[REPLIES_MAX * REPLY_BYTES];
static struct client clients[DESCRIPTORS_MAX];
static int log_file;

static long must(long result, const char *call) {
    if (result < 0) {
        err(1, "%s", call);
    }
    return result;
}

static long least(long left, long right) {
    return left < right ? left : right;
}

static void append(long bytes) {
    static long offset;
    long length = (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    offset = offset + length > LOG_BYTES ? 0 : offset;
    if (must(pwrite(log_file, batch, length, offset), "pwrite") != length) {
        errx(1, "a write to the log was short");
    }
    offset += length;
}

// The blocks are written once, so that later writes change no metadata.
static void open_log(const char *directory) {
    log_file = must(open(directory, O_TMPFILE | O_WRONLY | O_DIRECT | O_DSYNC, 0600), "open");
    for (long done = 0; done < LOG_BYTES; done += BATCH_BYTES) {
        append(BATCH_BYTES);
    }
}

static struct sockaddr_in loopback(const char *port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons(atoi(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
}

// Accepted sockets inherit the options.
static int open_socket(void) {
    int result = must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    must(setsockopt(result, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "setsockopt");
    must(setsockopt(result, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), "setsockopt");
    return result;
}

static int listen_at(struct sockaddr_in address) {
    int listener = open_socket();
    must(bind(listener, (struct sockaddr *)&address, sizeof address), "bind");
    must(listen(listener, DESCRIPTORS_MAX), "listen");
    return listener;
}

// A follower acknowledges the total of its durable bytes.
static void follow(struct sockaddr_in address) {
    int leader = open_socket();
    for (int tries = 1; connect(leader, (struct sockaddr *)&address, sizeof address) < 0; tries++) {
        must(tries < CONNECT_TRIES ? usleep(10000) : -1, "connect");
    }
    long total = 0;
    for (long bytes; (bytes = must(recv(leader, batch, BATCH_BYTES, 0), "recv")) > 0;) {
        append(bytes);
        total += bytes;
        must(send(leader, &total, sizeof total, 0), "send");
    }
}

static long newest_acknowledgement(int follower) {
    long totals[64];
    long bytes = must(recv(follower, totals, sizeof totals, 0), "recv");
    long missing = -bytes & (sizeof(long) - 1);
    if (bytes == 0 || (missing > 0 && recv(follower, (char *)totals + bytes, missing, MSG_WAITALL) != missing)) {
        errx(1, "a follower has ended");
    }
    return totals[(bytes - 1) / sizeof(long)];
}

static void commit(struct pollfd *followers, long bytes) {
    static long total;
    total += bytes;
    for (int i = 0; i < FOLLOWERS; i++) {
        must(send(followers[i].fd, batch, bytes, 0), "send");
    }
    append(bytes);
    for (int copies = 0; copies == 0;) {
        must(poll(followers, FOLLOWERS, -1), "poll");
        for (int i = 0; i < FOLLOWERS; i++) {
            copies += followers[i].revents != 0 && newest_acknowledgement(followers[i].fd) == total;
        }
    }
}

static void count_commands(struct client *client, const char *next, const char *end) {
    while (next < end) {
        if (client->body_bytes > 0) {
            long skipped = least(client->body_bytes, end - next);
            next += skipped;
            client->body_bytes -= skipped;
            client->unanswered += client->body_bytes == 0 && --client->arguments == 0;
            continue;
        }
        char byte = *next++;
        if (byte == '*' || byte == '$') {
            client->line_type = byte;
            client->number = 0;
        } else if (byte >= '0' && byte <= '9') {
            client->number = client->number * 10 + (byte - '0');
        } else if (byte == '\n' && client->line_type == '*') {
            client->arguments = client->number;
        } else if (byte == '\n') {
            client->body_bytes = client->number + 2;
        }
    }
}

// If the client has left, the next read finds out.
static void reply(int client) {
    for (long count; (count = least(clients[client].unanswered, REPLIES_MAX)) > 0;) {
        send(client, replies, count * REPLY_BYTES, MSG_NOSIGNAL);
        clients[client].unanswered -= count;
    }
}

static void watch(int epoll, int socket) {
    if (socket >= DESCRIPTORS_MAX) {
        errx(1, "too many clients");
    }
    clients[socket] = (struct client){0};
    struct epoll_event event = {.events = EPOLLIN, .data.fd = socket};
    must(epoll_ctl(epoll, EPOLL_CTL_ADD, socket, &event), "epoll_ctl");
}

static void serve(struct pollfd *followers, int listener) {
    static struct epoll_event ready[DESCRIPTORS_MAX];
    int epoll = must(epoll_create1(0), "epoll_create1");
    watch(epoll, listener);
    for (;;) {
        int count = must(epoll_wait(epoll, ready, DESCRIPTORS_MAX, -1), "epoll_wait");
        long bytes = 0;
        for (int i = 0; i < count && bytes + READ_BYTES <= BATCH_BYTES; i++) {
            int socket = ready[i].data.fd;
            long length;
            if (socket == listener) {
                watch(epoll, must(accept(listener, NULL, NULL), "accept"));
            } else if ((length = recv(socket, batch + bytes, READ_BYTES, 0)) > 0) {
                count_commands(&clients[socket], batch + bytes, batch + bytes + length);
                bytes += length;
            } else {
                close(socket);
            }
        }
        if (bytes > 0) {
            commit(followers, bytes);
        }
        for (int i = 0; i < count; i++) {
            reply(ready[i].data.fd);
        }
    }
}

int main(int count, char **arguments) {
    if (count != 3 && count != 4) {
        errx(2, "usage: server_floor DIRECTORY PEER_PORT [CLIENT_PORT]");
    }
    open_log(arguments[1]);
    if (count == 3) {
        follow(loopback(arguments[2]));
        return 0;
    }

    struct pollfd followers[FOLLOWERS];
    int peers = listen_at(loopback(arguments[2]));
    for (int i = 0; i < FOLLOWERS; i++) {
        followers[i] = (struct pollfd){.fd = must(accept(peers, NULL, NULL), "accept"), .events = POLLIN};
    }
    for (int i = 0; i < REPLIES_MAX; i++) {
        memcpy(replies + i * REPLY_BYTES, "+OK\r\n", REPLY_BYTES);
    }
    serve(followers, listen_at(loopback(arguments[3])));
}
