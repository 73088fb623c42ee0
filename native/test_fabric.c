/* The part of the test program for bells and fabrics: two endpoints of one process, over shared memory and over TCP. */
#define _GNU_SOURCE
#include "coreengine_native.h"
#include "test_native.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

void test_bell(void) {
    struct ce_bell *mine, *other;
    int file = ce_bell_create(&mine);
    CHECK(file >= 0);
    CHECK(ce_bell_open(getpid(), file, &other) == 0 && other != mine);
    CHECK(ce_bell_ring(other) == 0);
    CHECK(ce_bell_wait(mine, 0, 1000000) == 0);
    ce_bell_arm(mine);
    CHECK(ce_bell_ring(other) == 1);
    CHECK(ce_bell_ring(other) == 0);
    CHECK(ce_bell_wait(mine, 0, -1) == 1);
    ce_bell_close(other);
    CHECK(ce_bell_open(getpid(), 0x7ffffff, &other) == -ENOENT && !other);

    /* Not a page of ours: neither a file that may shrink, nor a descriptor of another kind. */
    CHECK(ce_bell_open(getpid(), 2, &other) < 0 && !other);
    FILE *plain = tmpfile();
    CHECK(plain && ftruncate(fileno(plain), 4096) == 0);
    CHECK(ce_bell_open(getpid(), fileno(plain), &other) < 0 && !other);
    fclose(plain);
    ce_bell_close(mine);
    ce_bell_close(0);
    close(file);
}

#ifdef CE_HAS_FABRIC

#define BYTES 65536

struct side {
    struct ce_fab *fab;
    struct ce_fab_caps caps;
    struct ce_fab_region inbox, outbox;
    unsigned char *in, *out;
    uint64_t other;
};

static double seconds(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static int open_side(struct side *side, const char *provider, const char *address, uint64_t key) {
    memset(side, 0, sizeof *side);
    int opened = ce_fab_open(provider, address, 0, &side->fab, &side->caps);
    if (opened) {
        return opened;
    }
    side->in = aligned_alloc(4096, BYTES);
    side->out = aligned_alloc(4096, BYTES);
    memset(side->in, 0, BYTES);
    CHECK(ce_fab_region_open(side->fab, side->in, BYTES, 1, key, &side->inbox) == 0 && side->inbox.handle);
    CHECK(ce_fab_region_open(side->fab, side->out, BYTES, 0, key + 1, &side->outbox) == 0);
    return 0;
}

static void meet(struct side *side, struct side *other) {
    unsigned char address[256];
    int length = ce_fab_addr(other->fab, address, sizeof address);
    CHECK(length > 0 && length <= (int)sizeof address);
    CHECK(ce_fab_peer_add(side->fab, address, &side->other) == 0);
    CHECK(ce_fab_addr(other->fab, address, 1) < 0);
}

static void close_side(struct side *side) {
    CHECK(ce_fab_region_close(&side->inbox) == 0);
    CHECK(ce_fab_region_close(&side->inbox) == 0);
    CHECK(ce_fab_region_close(&side->outbox) == 0);
    ce_fab_close(side->fab);
    free(side->in);
    free(side->out);
}

/* 1: the data came up at the target; 0: not within the time; negative: the write failed. */
static int write_through(struct side *side, struct side *other, struct ce_fab_write write, double timeout) {
    struct ce_fab_event events[16];
    double end = seconds() + timeout;
    int started = -EAGAIN;
    while (seconds() < end) {
        started = started == -EAGAIN ? ce_fab_write(side->fab, &write) : started;
        if (started != 0 && started != -EAGAIN) {
            return started;
        }
        int own = ce_fab_poll(side->fab, events, 16);
        if (own > 0 && events[0].status < 0) {
            CHECK(events[0].token == write.token);
            return events[0].status;
        }
        int come = ce_fab_poll(other->fab, events, 16);
        if (come > 0) {
            CHECK(events[0].status == 1);
            return events[0].data == write.data ? 1 : -EBADMSG;
        }
        CHECK(own >= 0 && come >= 0);
    }
    return 0;
}

static void test_provider(const char *provider, const char *address) {
    struct side one, two;
    int opened = open_side(&one, provider, address, 0x1234567);
    if (opened) {
        char why[100];
        ce_fab_strerror(opened, why, sizeof why);
        printf("provider %s is not there (%s)\n", provider, why);
        return;
    }
    CHECK(strcmp(one.caps.provider, provider) == 0 && one.caps.key_bytes > 0 && one.caps.version > 0);
    CHECK(open_side(&two, provider, address, 0x7654321) == 0);
    meet(&one, &two);
    meet(&two, &one);
    for (uint32_t i = 1; i <= 200; i++) {
        uint64_t length = 1 + i * 327 % (BYTES - 1), at = i * 8 % (BYTES - length);
        memset(one.out, (int)i, BYTES);
        struct ce_fab_write write = { .peer = one.other, .source = one.out, .length = length,
            .descriptor = one.outbox.descriptor, .target = two.inbox.base + at, .key = two.inbox.key, .token = i,
            .data = 0x80000000u + i };
        CHECK(write_through(&one, &two, write, 10) == 1);
        CHECK(memcmp(two.in + at, one.out, length) == 0);
    }

    /* The other way, waiting on the descriptor where there is one. */
    struct ce_fab_event events[4];
    struct ce_fab_write back = { .peer = two.other, .source = two.out, .length = 64,
        .descriptor = two.outbox.descriptor, .target = one.inbox.base, .key = one.inbox.key, .data = 9 };
    int event = ce_eventfd();
    CHECK(ce_fab_wait(one.fab, event, 1) == (one.caps.has_wait ? 0 : -ENOSYS) || one.caps.has_wait);
    CHECK(write_through(&two, &one, back, 10) == 1);
    CHECK(ce_fab_poll(one.fab, events, 4) == 0);
    if (one.caps.has_wait) {
        ce_eventfd_signal(event);
        CHECK(ce_fab_wait(one.fab, event, -1) >= 0);
    }
    close(event);

    /* A region that was closed takes nothing, whatever the provider says about the write. */
    struct ce_fab_write stale = { .peer = one.other, .source = one.out, .length = 4096,
        .descriptor = one.outbox.descriptor, .target = two.inbox.base, .key = two.inbox.key, .token = 77, .data = 5 };
    CHECK(ce_fab_region_close(&two.inbox) == 0);
    memset(two.in, 0x11, BYTES);
    memset(one.out, 0x22, BYTES);
    int told = write_through(&one, &two, stale, 0.2);
    printf("%s: a write to a closed region: %d, memory %s\n", provider, told, two.in[0] == 0x11 ? "kept" : "written");
    CHECK(ce_fab_peer_remove(one.fab, one.other) == 0);
    close_side(&one);
    close_side(&two);
}

void test_fabric(void) {
    uint32_t version;
    struct ce_fab *fab;
    struct ce_fab_caps caps;
    char text[100];
    CHECK(ce_fab_open("shm", 0, 0, &fab, &caps) == -ENOENT && !fab);
    ce_fab_close(0);
    int loaded = ce_fab_load(&version);
    if (loaded == -ENOENT) {
        printf("libfabric.so.1 is not installed\n");
        return;
    }
    CHECK(loaded == 0 && version > 0);
    CHECK(ce_fab_open("none-such", 0, 0, &fab, &caps) < 0 && !fab);
    ce_fab_strerror(-ENOMEM, text, sizeof text);
    CHECK(strlen(text) > 0);
    test_provider("shm", 0);
    test_provider("tcp;ofi_rxm", "127.0.0.1");
}

#else

void test_fabric(void) {
    printf("built without libfabric's headers\n");
}

#endif
