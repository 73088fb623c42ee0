// The I/O that one replicated write cannot avoid: two messages, three durable writes of a page, and two replies.
// Usage: cost_floor DIRECTORY RATE COUNT. Prints the CPU microseconds per write.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, PAGES = 256, ENTRY_BYTES = 300, REPLY_BYTES = 32, FOLLOWERS = 2 };
static const long SECOND_NS = 1000000000;
static _Alignas(PAGE_BYTES) char content[PAGES * PAGE_BYTES];

struct replica {
    int log;
    int link;
    long pages;
};

static long must(long result, const char *call) {
    if (result < 0) {
        err(1, "%s", call);
    }
    return result;
}

static long now_ns(clockid_t clock) {
    struct timespec time;
    must(clock_gettime(clock, &time), "clock_gettime");
    return time.tv_sec * SECOND_NS + time.tv_nsec;
}

// The blocks are written once, so that later writes change no metadata.
static int open_log(const char *directory) {
    int log = must(open(directory, O_TMPFILE | O_WRONLY | O_DIRECT | O_DSYNC, 0600), "open");
    must(write(log, content, sizeof content), "write");
    return log;
}

static void append(struct replica *replica) {
    must(pwrite(replica->log, content, PAGE_BYTES, replica->pages++ % PAGES * PAGE_BYTES), "pwrite");
}

static void connect_pair(int *near, int *far) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t length = sizeof address;
    int listener = must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    must(bind(listener, (struct sockaddr *)&address, length), "bind");
    must(listen(listener, 1), "listen");
    must(getsockname(listener, (struct sockaddr *)&address, &length), "getsockname");
    *near = must(socket(AF_INET, SOCK_STREAM, 0), "socket");
    must(connect(*near, (struct sockaddr *)&address, length), "connect");
    *far = must(accept(listener, NULL, NULL), "accept");
    must(setsockopt(*near, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "setsockopt");
    must(setsockopt(*far, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), "setsockopt");
}

static void *follow(void *argument) {
    struct replica *replica = argument;
    char entry[ENTRY_BYTES];
    while (must(recv(replica->link, entry, sizeof entry, MSG_WAITALL), "recv") > 0) {
        append(replica);
        must(send(replica->link, entry, REPLY_BYTES, 0), "send");
    }
    return NULL;
}

int main(int count, char **arguments) {
    if (count != 4) {
        errx(2, "usage: cost_floor DIRECTORY RATE COUNT");
    }
    long rate = atol(arguments[2]);
    long writes = atol(arguments[3]);
    struct replica leader = {.log = open_log(arguments[1])};
    static struct replica followers[FOLLOWERS];
    int links[FOLLOWERS];
    for (int i = 0; i < FOLLOWERS; i++) {
        pthread_t thread;
        followers[i].log = open_log(arguments[1]);
        connect_pair(&links[i], &followers[i].link);
        must(-pthread_create(&thread, NULL, follow, &followers[i]), "pthread_create");
    }

    long start = now_ns(CLOCK_MONOTONIC);
    long cpu = now_ns(CLOCK_PROCESS_CPUTIME_ID);
    for (long done = 0; done < writes; done++) {
        char reply[REPLY_BYTES];
        long due = start + done * SECOND_NS / rate;
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){due / SECOND_NS, due % SECOND_NS}, NULL);
        for (int i = 0; i < FOLLOWERS; i++) {
            must(send(links[i], content, ENTRY_BYTES, 0), "send");
        }
        append(&leader);
        for (int i = 0; i < FOLLOWERS; i++) {
            must(recv(links[i], reply, sizeof reply, MSG_WAITALL), "recv");
        }
    }
    printf("%ld\n", (now_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu) / writes / 1000);
    return 0;
}
