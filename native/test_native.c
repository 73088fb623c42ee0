/* Tries every function of the library on a real file and a real ring; run under AddressSanitizer and UBSan by the
   tests. Prints what failed; the exit code is the number of failures. */
#define _GNU_SOURCE
#include "coreengine_native.h"
#include "test_native.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PAGE 4096
#define OP_READ 22
#define OP_WRITE 23
#define OP_POLL_ADD 6
#define POLL_IN 1
#define RWF_DSYNC_FLAG 2

int failures;

struct submission {
    uint8_t op, flags;
    uint16_t priority;
    int32_t fd;
    uint64_t offset, address;
    uint32_t length, op_flags;
    uint64_t user_data, rest[3];
};

struct completion {
    uint64_t user_data;
    int32_t result;
    uint32_t flags;
};

static uint32_t load(uint32_t *word) {
    return __atomic_load_n(word, __ATOMIC_ACQUIRE);
}

static void push(struct ce_ring *ring, struct submission entry) {
    uint32_t tail = *ring->sq_tail;
    ((struct submission *)ring->sqes)[tail & (ring->sq_entries - 1)] = entry;
    __atomic_store_n(ring->sq_tail, tail + 1, __ATOMIC_RELEASE);
}

static int pop(struct ce_ring *ring, struct completion *taken) {
    uint32_t head = *ring->cq_head;
    if (head == load(ring->cq_tail)) {
        return 0;
    }
    *taken = ((struct completion *)ring->cqes)[head & (ring->cq_entries - 1)];
    __atomic_store_n(ring->cq_head, head + 1, __ATOMIC_RELEASE);
    return 1;
}

static void test_files(const char *path, void *page) {
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    CHECK(fd >= 0);
    CHECK(ce_abi_version() > 0);
    memset(page, 0x5a, PAGE);
    CHECK(ce_pwritev2_dsync(fd, page, PAGE, 0) == PAGE);
    CHECK(ce_fdatasync(fd) == 0);
    CHECK(ce_fdatasync(-1) == -EBADF);
    CHECK(ce_fsync_dir(-1) == -EBADF);
    CHECK(ce_pwritev2_dsync(-1, page, PAGE, 0) == -EBADF);
    close(fd);
}

static void test_ring(const char *path, void *page) {
    struct ce_ring ring;
    int created = ce_ring_create(8, &ring);
    if (created == -EPERM || created == -ENOSYS) {
        printf("io_uring is not permitted here (%d)\n", created);
        return;
    }
    CHECK(created == 0 && ring.sq_entries == 8 && ring.cq_entries == 32);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    struct completion taken;
    for (uint64_t i = 0; i < 20; i++) {
        memset(page, (int)i, PAGE);
        push(&ring, (struct submission){ .op = OP_WRITE, .fd = fd, .address = (uintptr_t)page, .length = PAGE,
            .offset = i * PAGE, .op_flags = RWF_DSYNC_FLAG, .user_data = i });
        CHECK(ce_ring_enter(ring.fd, 1, 1, 1, -1) == 1);
        CHECK(pop(&ring, &taken) && taken.user_data == i && taken.result == PAGE);
    }
    memset(page, 0, PAGE);
    push(&ring, (struct submission){ .op = OP_READ, .fd = fd, .address = (uintptr_t)page, .length = PAGE,
        .offset = 7 * PAGE, .user_data = 77 });
    CHECK(ce_ring_enter(ring.fd, 1, 1, 1, 1000000000) == 1);
    CHECK(pop(&ring, &taken) && taken.user_data == 77 && ((unsigned char *)page)[PAGE - 1] == 7);

    /* Nothing comes: the wait ends by its time. */
    CHECK(ce_ring_enter(ring.fd, 0, 1, 1, 1000000) == -ETIME);
    CHECK(!pop(&ring, &taken));

    int event = ce_eventfd();
    CHECK(event >= 0);
    CHECK(ce_eventfd_clear(event) == 0);
    push(&ring, (struct submission){ .op = OP_POLL_ADD, .fd = event, .op_flags = POLL_IN, .user_data = 5 });
    CHECK(ce_ring_enter(ring.fd, 1, 0, 1, 0) == 1);
    CHECK(!pop(&ring, &taken));
    CHECK(ce_eventfd_signal(event) == 0);
    CHECK(ce_ring_enter(ring.fd, 0, 1, 1, -1) == 0);
    CHECK(pop(&ring, &taken) && taken.user_data == 5 && taken.result == POLL_IN);
    CHECK(ce_eventfd_clear(event) == 0);
    CHECK(ce_eventfd_signal(-1) == -EBADF && ce_eventfd_clear(-1) == -EBADF);
    close(event);
    close(fd);

    /* A table of files with empty places, and a file put into one of them. */
    struct { uint32_t count, flags; uint64_t reserved, data, tags; } table = { 8, 1, 0, 0, 0 };
    struct { uint32_t offset, reserved; uint64_t files; } place = { 3, 0, (uintptr_t)&ring.fd };
    CHECK(ce_ring_register(ring.fd, 13, &table, sizeof table) == 0);
    CHECK(ce_ring_register(ring.fd, 6, &place, 1) < 0);
    int pair[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    place.files = (uintptr_t)&pair[0];
    CHECK(ce_ring_register(ring.fd, 6, &place, 1) == 1);
    CHECK(ce_ring_register(-1, 6, &place, 1) < 0);
    close(pair[0]);
    close(pair[1]);
    ce_ring_destroy(&ring);
    ce_ring_destroy(&ring);
    CHECK(ce_ring_create(0, &ring) < 0);
    ce_ring_destroy(&ring);
}

int main(int argc, char **argv) {
    if (argc != 2) {
        fprintf(stderr, "usage: test_native FILE\n");
        return 2;
    }
    void *page = aligned_alloc(PAGE, PAGE);
    test_files(argv[1], page);
    test_ring(argv[1], page);
    test_bell();
    test_fabric();
    free(page);
    unlink(argv[1]);
    printf("%d failures\n", failures);
    return failures > 0;
}
