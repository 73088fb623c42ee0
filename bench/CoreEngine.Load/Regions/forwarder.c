/* Carries IPv4 packets between network namespaces, with delay and a bandwidth limit. TCP itself is the kernel's.
 * Usage: forwarder STATE NAMESPACE...
 * Creates the TUN device "wan" in each namespace, then prints a line. The last byte of an address is its host, from 1.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS = 4, HEADER_BYTES = 20, BURST_MAX = 256, PAUSE_NS_MIN = 100000, SECOND_NS = 1000000000 };

/* One direction between two hosts, in the file that Lab.cs maps. A rate of 0 sets no limit. */
typedef struct {
    int64_t delay_ns, bytes_per_second, queue_ns, carried_bytes;
} Path;

typedef struct Packet {
    struct Packet *next;
    int64_t due_ns;
    size_t size;
    unsigned char bytes[];
} Packet;

typedef struct {
    Packet *head, *tail;
    int64_t busy_until_ns;
} Queue;

static volatile Path (*paths)[HOSTS];
static Queue queues[HOSTS][HOSTS];
static struct pollfd devices[HOSTS];

static int64_t now_ns(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (int64_t)time.tv_sec * SECOND_NS + time.tv_nsec;
}

static int create_device(const char *namespace) {
    struct ifreq request = {.ifr_name = "wan", .ifr_flags = IFF_TUN | IFF_NO_PI};
    if (setns(open(namespace, O_RDONLY), CLONE_NEWNET) != 0) err(1, "%s", namespace);
    int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
    if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) err(1, "/dev/net/tun");
    return device;
}

/* Drops the packet if the bottleneck's queue is full, as a router does. */
static void enqueue(int from, int to, const unsigned char *bytes, size_t size) {
    volatile Path *path = &paths[from][to];
    Queue *queue = &queues[from][to];
    int64_t sent_ns = now_ns(), rate = path->bytes_per_second;
    if (rate != 0) {
        if (queue->busy_until_ns - sent_ns > path->queue_ns) return;
        if (queue->busy_until_ns > sent_ns) sent_ns = queue->busy_until_ns;
        queue->busy_until_ns = sent_ns += (int64_t)size * SECOND_NS / rate;
    }

    Packet *packet = malloc(sizeof *packet + size);
    if (packet == NULL) err(1, "malloc");
    *packet = (Packet){.due_ns = sent_ns + path->delay_ns, .size = size};
    memcpy(packet->bytes, bytes, size);
    *(queue->head != NULL ? &queue->tail->next : &queue->head) = packet;
    queue->tail = packet;
}

static void receive(int from) {
    static unsigned char bytes[65536];
    ssize_t size;
    for (int count = 0; count < BURST_MAX && (size = read(devices[from].fd, bytes, sizeof bytes)) > 0; count++) {
        int to = bytes[HEADER_BYTES - 1] - 1;
        if (size >= HEADER_BYTES && bytes[0] >> 4 == 4 && to >= 0 && to < HOSTS) enqueue(from, to, bytes, (size_t)size);
    }
}

/* Returns when the next packet is due. */
static int64_t deliver(int from, int to, int64_t time_ns) {
    Queue *queue = &queues[from][to];
    for (Packet *packet; (packet = queue->head) != NULL; free(packet)) {
        if (packet->due_ns > time_ns) return packet->due_ns;
        if (write(devices[to].fd, packet->bytes, packet->size) > 0) paths[from][to].carried_bytes += packet->size;
        queue->head = packet->next;
    }
    return INT64_MAX;
}

int main(int argc, char **argv) {
    if (argc < 3 || argc > 2 + HOSTS) errx(2, "usage: forwarder STATE NAMESPACE... (at most %d)", HOSTS);
    paths = mmap(NULL, sizeof(Path[HOSTS][HOSTS]), PROT_READ | PROT_WRITE, MAP_SHARED, open(argv[1], O_RDWR), 0);
    if (paths == MAP_FAILED) err(1, "%s", argv[1]);
    for (int host = 0; host < HOSTS; host++) {
        devices[host] = (struct pollfd){.fd = 2 + host < argc ? create_device(argv[2 + host]) : -1, .events = POLLIN};
    }
    puts("ready");
    fflush(stdout);

    for (;;) {
        int64_t time_ns = now_ns(), next_ns = time_ns + SECOND_NS;
        for (int pair = 0; pair < HOSTS * HOSTS; pair++) {
            int64_t due_ns = deliver(pair / HOSTS, pair % HOSTS, time_ns);
            if (due_ns < next_ns) next_ns = due_ns;
        }

        int64_t wait_ns = next_ns - now_ns();
        if (wait_ns < PAUSE_NS_MIN) wait_ns = PAUSE_NS_MIN;
        struct timespec pause = {.tv_sec = wait_ns / SECOND_NS, .tv_nsec = wait_ns % SECOND_NS};
        if (ppoll(devices, HOSTS, &pause, NULL) < 0) err(1, "ppoll");
        for (int host = 0; host < HOSTS; host++) {
            if (devices[host].revents != 0) receive(host);
        }
    }
}
