/* The native part of CoreEngine: mechanism only, no policy. Every function returns a negative errno on failure. */
#ifndef COREENGINE_NATIVE_H
#define COREENGINE_NATIVE_H

#include <stddef.h>
#include <stdint.h>

#define CE_API __attribute__((visibility("default")))

CE_API int32_t ce_abi_version(void);

/* Returns the number of bytes written, once they are on the medium. Never retried. */
CE_API int64_t ce_pwritev2_dsync(int32_t fd, const void *buffer, size_t length, int64_t offset);
CE_API int32_t ce_fdatasync(int32_t fd);
CE_API int32_t ce_fsync_dir(int32_t fd);

/* A mapped io_uring; filled by ce_ring_create. One thread at a time submits and reaps: the one that created it. */
struct ce_ring {
    int32_t fd;
    uint32_t flags;      /* IORING_SETUP_* that the kernel granted */
    uint32_t features;   /* IORING_FEAT_* */
    uint32_t sq_entries;
    uint32_t cq_entries;
    uint32_t reserved;
    void *rings;
    uint64_t rings_bytes;
    void *sqes;          /* 64 bytes each */
    uint64_t sqes_bytes;
    uint32_t *sq_head;
    uint32_t *sq_tail;
    uint32_t *sq_flags;
    uint32_t *cq_head;
    uint32_t *cq_tail;
    void *cqes;          /* 16 bytes each */
};

/* Sets a ring up with four times as many completion entries, and maps it. */
CE_API int32_t ce_ring_create(uint32_t entries, struct ce_ring *ring);

/* Submits, and waits for so many completions; look: runs what is due without waiting. Negative timeout: without an end.
   Entries taken, or -ETIME, -EINTR, -EAGAIN, -EBUSY and others. */
CE_API int32_t ce_ring_enter(int32_t fd, uint32_t submit, uint32_t wait, int32_t look, int64_t timeout_ns);

/* io_uring_register: files, buffer rings. What the argument is, the kernel's interface says. The creating thread. */
CE_API int32_t ce_ring_register(int32_t fd, uint32_t what, void *argument, uint32_t count);
CE_API void ce_ring_destroy(struct ce_ring *ring);

/* What wakes a thread that is parked in its ring. Non-blocking. */
CE_API int32_t ce_eventfd(void);
CE_API int32_t ce_eventfd_signal(int32_t fd);
CE_API int32_t ce_eventfd_clear(int32_t fd);

/* A page shared by two processes of this machine, to wake who waits for the other. ce_bell_create returns the
   descriptor, which the other opens by process and number. A bell that is armed is rung once. */
struct ce_bell;
CE_API int32_t ce_bell_create(struct ce_bell **bell);
CE_API int32_t ce_bell_open(int32_t process, int32_t file, struct ce_bell **bell);
CE_API void ce_bell_close(struct ce_bell *bell);
CE_API void ce_bell_arm(struct ce_bell *bell);

/* 1: somebody was woken. */
CE_API int32_t ce_bell_ring(struct ce_bell *bell);

/* Sleeps while the count of rings is the one seen; the count. Negative timeout: without an end. */
CE_API uint32_t ce_bell_wait(struct ce_bell *bell, uint32_t seen, int64_t timeout_ns);

/* libfabric: exported only where its headers were there when this was built. Errors are negative fi_errno values, which
   below 256 are those of errno. */
struct ce_fab;

struct ce_fab_caps {
    uint32_t version;          /* of the library: major << 16 | minor */
    uint32_t mr_mode;          /* FI_MR_* that the provider insists on */
    uint32_t key_bytes;        /* a region's key has as many bytes at most */
    uint32_t has_wait;         /* 1: ce_fab_wait works */
    char provider[104];
};

/* Memory of this process; key and base are what another needs to write into it. */
struct ce_fab_region {
    void *handle;
    void *descriptor;
    uint64_t key;
    uint64_t base;
};

struct ce_fab_write {
    uint64_t peer;
    const void *source;
    uint64_t length;
    void *descriptor;
    uint64_t target;   /* base of the region, plus an offset */
    uint64_t key;
    uint64_t token;    /* comes back when the write fails */
    uint32_t data;     /* comes up at the target when the bytes are there */
    uint32_t silent;   /* 1: nothing comes up there */
};

struct ce_fab_event {
    uint64_t token;
    uint32_t data;
    int32_t status;    /* 1: a write of somebody else has come, with its data; negative: the write of token failed */
};

/* Loads libfabric.so.1; -ENOENT: it is not installed. Adds some of its settings to the environment: see fabric.c. */
CE_API int32_t ce_fab_load(uint32_t *version);
CE_API void ce_fab_strerror(int32_t error, char *text, uint32_t length);

/* An endpoint of a provider, such as "shm" or "tcp;ofi_rxm". address: where to listen, as text. domain: which
   device to use. Either may be null. */
CE_API int32_t ce_fab_open(
    const char *provider, const char *address, const char *domain, struct ce_fab **opened, struct ce_fab_caps *caps);

/* The same for a provider that has been opened before. It leaves the signal handlers alone, which another thread may be
   installing. */
CE_API int32_t ce_fab_open_again(
    const char *provider, const char *address, const char *domain, struct ce_fab **opened, struct ce_fab_caps *caps);

/* After every region was closed. Nothing is written into this process from then on. */
CE_API void ce_fab_close(struct ce_fab *fab);

/* The endpoint's own address: bytes of it. */
CE_API int32_t ce_fab_addr(struct ce_fab *fab, void *address, uint32_t capacity);
CE_API int32_t ce_fab_peer_add(struct ce_fab *fab, const void *address, uint64_t *peer);
CE_API int32_t ce_fab_peer_remove(struct ce_fab *fab, uint64_t peer);

/* remote: others may write into it, under this key unless the provider chooses one; else it is read from here. */
CE_API int32_t ce_fab_region_open(
    struct ce_fab *fab, void *memory, uint64_t length, int32_t remote, uint64_t key, struct ce_fab_region *region);
CE_API int32_t ce_fab_region_close(struct ce_fab_region *region);

/* Starts a write; -EAGAIN: poll, then again. The source stays as it is until the target has acknowledged. */
CE_API int32_t ce_fab_write(struct ce_fab *fab, const struct ce_fab_write *write);

/* Moves things on and takes what has come: events, 0 when there are none. */
CE_API int32_t ce_fab_poll(struct ce_fab *fab, struct ce_fab_event *events, int32_t capacity);

/* Waits on the completion queue's descriptor: 1 when a poll is worth it, 0 when time is over or stop_fd is readable. */
CE_API int32_t ce_fab_wait(struct ce_fab *fab, int32_t stop_fd, int32_t timeout_ms);

#endif
