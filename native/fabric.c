/* libfabric, loaded when it is asked for: one reliable-datagram endpoint, one-sided writes that ring at the target by
   immediate data. What the bytes mean, credits and epochs are the managed side's. No allocation after ce_fab_open. */
#define _GNU_SOURCE
#include "coreengine_native.h"

#ifdef CE_HAS_FABRIC

#include <dlfcn.h>
#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <rdma/fabric.h>
#include <rdma/fi_cm.h>
#include <rdma/fi_domain.h>
#include <rdma/fi_endpoint.h>
#include <rdma/fi_errno.h>
#include <rdma/fi_rma.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Bound to the versions that a build on an old system would take, since every newer one must answer those. glibc 2.34
   moved these three from libdl.so.2 into libc.so.6 under a new version, without which older systems refuse the whole
   library; there they are found in libdl.so.2, which CMakeLists.txt names as needed, as the .NET runtime does. The
   managed side could load libfabric instead, but not between keep_signals and give_signals_back. */
#ifdef __GLIBC__
#if defined(__x86_64__)
#define FIRST_VERSION "GLIBC_2.2.5"
#elif defined(__aarch64__)
#define FIRST_VERSION "GLIBC_2.17"
#endif
#endif
#ifdef FIRST_VERSION
__asm__(".symver dlopen, dlopen@" FIRST_VERSION);
__asm__(".symver dlsym, dlsym@" FIRST_VERSION);
__asm__(".symver dlclose, dlclose@" FIRST_VERSION);
#endif

/* The first version that knows today's registration modes, and the first in which efa uses a device's RDMA by itself. */
#define API_VERSION_MIN FI_VERSION(1, 11)
#define API_VERSION_MAX FI_VERSION(1, 18)

#define COMPLETIONS 4096
#define POLL_MAX 64

_Static_assert(sizeof(struct ce_fab_caps) == 120, "the managed side reads 120 bytes");
_Static_assert(sizeof(struct ce_fab_event) == 16, "the managed side reads 16 bytes");
_Static_assert(sizeof(struct ce_fab_region) == 32, "the managed side reads 32 bytes");

static struct {
    void *handle;
    int (*getinfo)(uint32_t, const char *, const char *, uint64_t, const struct fi_info *, struct fi_info **);
    void (*freeinfo)(struct fi_info *);
    struct fi_info *(*dupinfo)(const struct fi_info *);
    int (*fabric)(struct fi_fabric_attr *, struct fid_fabric **, void *);
    const char *(*strerror)(int);
    uint32_t (*version)(void);
} library;

struct ce_fab {
    struct fi_info *info;
    struct fid_fabric *fabric;
    struct fid_domain *domain;
    struct fid_cq *completions;
    struct fid_av *addresses;
    struct fid_ep *endpoint;
    int wait_fd; /* -1: the provider has none */
};

/* Providers install handlers that remove their files on a crash; the process's own must stay what they are: a managed
   runtime lives by SIGSEGV. */
static const int guarded[] = {SIGSEGV, SIGBUS, SIGTERM, SIGINT, SIGABRT, SIGQUIT};
#define GUARDED (sizeof guarded / sizeof guarded[0])

static void keep_signals(struct sigaction *kept) {
    for (size_t i = 0; i < GUARDED; i++) {
        sigaction(guarded[i], 0, &kept[i]);
    }
}

static void give_signals_back(const struct sigaction *kept) {
    for (size_t i = 0; i < GUARDED; i++) {
        sigaction(guarded[i], &kept[i], 0);
    }
}

/* libfabric takes these settings only from the environment. A value that the user has set comes first and wins. */
static char *const defaults[] = {
    "FI_MR_CACHE_MAX_COUNT=0", /* Closing a region revokes its key. The cache would also patch libc's mmap. */
    "FI_UNIVERSE_SIZE=64", /* Peers at most. The default asks for a larger completion queue than some devices have. */
};
#define DEFAULTS (sizeof defaults / sizeof defaults[0])

/* setenv may free the array that another thread's getenv is reading, so this publishes a copy and frees nothing. */
static int32_t add_defaults(void) {
    static char **extended;
    char **old = environ;
    size_t count = 0;
    while (old && old[count]) {
        count++;
    }
    extended = calloc(count + DEFAULTS + 1, sizeof *extended);
    if (!extended) {
        return -ENOMEM;
    }
    for (size_t i = 0; i < count + DEFAULTS; i++) {
        extended[i] = i < count ? old[i] : defaults[i - count];
    }
    __atomic_store_n(&environ, extended, __ATOMIC_RELEASE);
    return 0;
}

static int32_t load(void) {
    if (library.handle) {
        return 0;
    }
    int32_t added = add_defaults();
    if (added) {
        return added;
    }
    void *handle = dlopen("libfabric.so.1", RTLD_NOW | RTLD_LOCAL);
    if (!handle) {
        return -ENOENT;
    }
    *(void **)&library.getinfo = dlsym(handle, "fi_getinfo");
    *(void **)&library.freeinfo = dlsym(handle, "fi_freeinfo");
    *(void **)&library.dupinfo = dlsym(handle, "fi_dupinfo");
    *(void **)&library.fabric = dlsym(handle, "fi_fabric");
    *(void **)&library.strerror = dlsym(handle, "fi_strerror");
    *(void **)&library.version = dlsym(handle, "fi_version");
    if (!library.getinfo || !library.freeinfo || !library.dupinfo || !library.fabric || !library.strerror
        || !library.version || library.version() < API_VERSION_MIN) {
        dlclose(handle);
        return -EOPNOTSUPP;
    }
    library.handle = handle;
    return 0;
}

int32_t ce_fab_load(uint32_t *version) {
    struct sigaction kept[GUARDED];
    keep_signals(kept);
    int32_t loaded = load();
    give_signals_back(kept);
    *version = loaded == 0 ? library.version() : 0;
    return loaded;
}

void ce_fab_strerror(int32_t error, char *text, uint32_t length) {
    snprintf(text, length, "%s", library.strerror ? library.strerror(error < 0 ? -error : error) : strerror(-error));
}

static struct fi_info *wishes(const char *provider, const char *domain) {
    struct fi_info *hints = library.dupinfo(0);
    if (!hints) {
        return 0;
    }
    hints->ep_attr->type = FI_EP_RDM;
    hints->caps = FI_MSG | FI_RMA;
    hints->domain_attr->mr_mode = FI_MR_LOCAL | FI_MR_ALLOCATED | FI_MR_PROV_KEY | FI_MR_VIRT_ADDR;
    hints->domain_attr->threading = FI_THREAD_SAFE;
    hints->domain_attr->resource_mgmt = FI_RM_ENABLED;
    hints->fabric_attr->prov_name = strdup(provider);
    hints->domain_attr->name = domain ? strdup(domain) : 0;
    return hints;
}

static int open_completions(struct ce_fab *fab) {
    struct fi_cq_attr wanted = {.size = COMPLETIONS, .format = FI_CQ_FORMAT_DATA, .wait_obj = FI_WAIT_FD};
    fab->wait_fd = -1;
    int opened = fi_cq_open(fab->domain, &wanted, &fab->completions, 0);
    if (opened == 0) {
        opened = fi_control(&fab->completions->fid, FI_GETWAIT, &fab->wait_fd);
        return opened;
    }
    wanted.wait_obj = FI_WAIT_NONE;
    return fi_cq_open(fab->domain, &wanted, &fab->completions, 0);
}

static int open_endpoint(struct ce_fab *fab) {
    struct fi_av_attr table = {.type = FI_AV_TABLE};
    int done = library.fabric(fab->info->fabric_attr, &fab->fabric, 0);
    done = done ? done : fi_domain(fab->fabric, fab->info, &fab->domain, 0);
    done = done ? done : open_completions(fab);
    done = done ? done : fi_av_open(fab->domain, &table, &fab->addresses, 0);
    done = done ? done : fi_endpoint(fab->domain, fab->info, &fab->endpoint, 0);
    done = done ? done : fi_ep_bind(fab->endpoint, &fab->addresses->fid, 0);

    /* A write that succeeded says nothing: the target's own acknowledgement does. One that failed is told. */
    done = done ? done : fi_ep_bind(fab->endpoint, &fab->completions->fid, FI_TRANSMIT | FI_SELECTIVE_COMPLETION);
    done = done ? done : fi_ep_bind(fab->endpoint, &fab->completions->fid, FI_RECV);
    return done ? done : fi_enable(fab->endpoint);
}

static void describe(struct ce_fab *fab, struct ce_fab_caps *caps) {
    caps->version = library.version();
    caps->mr_mode = (uint32_t)fab->info->domain_attr->mr_mode;
    caps->key_bytes = (uint32_t)fab->info->domain_attr->mr_key_size;
    caps->has_wait = fab->wait_fd >= 0;
    snprintf(caps->provider, sizeof caps->provider, "%s", fab->info->fabric_attr->prov_name);
}

int32_t ce_fab_open_again(
    const char *provider, const char *address, const char *domain, struct ce_fab **opened, struct ce_fab_caps *caps) {
    *opened = 0;
    memset(caps, 0, sizeof *caps);
    if (!library.handle) {
        return -ENOENT;
    }
    struct ce_fab *fab = calloc(1, sizeof *fab);
    struct fi_info *hints = wishes(provider, domain);
    if (!fab || !hints || !hints->fabric_attr->prov_name || (domain && !hints->domain_attr->name)) {
        if (hints) {
            library.freeinfo(hints);
        }
        free(fab);
        return -ENOMEM;
    }
    fab->wait_fd = -1;
    uint32_t version = library.version() < API_VERSION_MAX ? library.version() : API_VERSION_MAX;
    int done = library.getinfo(version, address, 0, address ? FI_SOURCE : 0, hints, &fab->info);

    /* Immediate data carries four bytes; a provider without would never ring. */
    done = done == 0 && fab->info->domain_attr->cq_data_size < 4 ? -FI_ENODATA : done;
    done = done ? done : open_endpoint(fab);
    library.freeinfo(hints);
    if (done) {
        ce_fab_close(fab);
        return done;
    }
    describe(fab, caps);
    *opened = fab;
    return 0;
}

int32_t ce_fab_open(
    const char *provider, const char *address, const char *domain, struct ce_fab **opened, struct ce_fab_caps *caps) {
    struct sigaction kept[GUARDED];
    keep_signals(kept);
    int32_t done = ce_fab_open_again(provider, address, domain, opened, caps);
    give_signals_back(kept);
    return done;
}

static void close_one(struct fid *fid) {
    if (fid) {
        fi_close(fid);
    }
}

void ce_fab_close(struct ce_fab *fab) {
    if (!fab) {
        return;
    }
    close_one(fab->endpoint ? &fab->endpoint->fid : 0);
    close_one(fab->addresses ? &fab->addresses->fid : 0);
    close_one(fab->completions ? &fab->completions->fid : 0);
    close_one(fab->domain ? &fab->domain->fid : 0);
    close_one(fab->fabric ? &fab->fabric->fid : 0);
    if (fab->info) {
        library.freeinfo(fab->info);
    }
    free(fab);
#ifdef __GLIBC__
    /* The provider's pools would stay resident in the arena of each thread that has had an endpoint. */
    malloc_trim(0);
#endif
}

int32_t ce_fab_addr(struct ce_fab *fab, void *address, uint32_t capacity) {
    size_t length = capacity;
    int done = fi_getname(&fab->endpoint->fid, address, &length);
    return done ? done : (int32_t)length;
}

int32_t ce_fab_peer_add(struct ce_fab *fab, const void *address, uint64_t *peer) {
    fi_addr_t added = FI_ADDR_NOTAVAIL;
    int count = fi_av_insert(fab->addresses, address, 1, &added, 0, 0);
    *peer = added;
    return count == 1 && added != FI_ADDR_NOTAVAIL ? 0 : count < 0 ? count : -EINVAL;
}

int32_t ce_fab_peer_remove(struct ce_fab *fab, uint64_t peer) {
    fi_addr_t removed = peer;
    return fi_av_remove(fab->addresses, &removed, 1, 0);
}

int32_t ce_fab_region_open(
    struct ce_fab *fab, void *memory, uint64_t length, int32_t remote, uint64_t key, struct ce_fab_region *region) {
    memset(region, 0, sizeof *region);
    int mode = fab->info->domain_attr->mr_mode;
    if (!remote && !(mode & FI_MR_LOCAL)) {
        return 0;
    }
    struct fid_mr *registered;
    uint64_t access = remote ? FI_REMOTE_WRITE : FI_WRITE;
    int done = fi_mr_reg(fab->domain, memory, length, access, 0, key, 0, &registered, 0);
    if (done) {
        return done;
    }
    region->handle = registered;
    region->descriptor = fi_mr_desc(registered);
    region->key = fi_mr_key(registered);
    region->base = mode & FI_MR_VIRT_ADDR ? (uint64_t)(uintptr_t)memory : 0;
    return 0;
}

int32_t ce_fab_region_close(struct ce_fab_region *region) {
    struct fid_mr *registered = region->handle;
    memset(region, 0, sizeof *region);
    return registered ? fi_close(&registered->fid) : 0;
}

int32_t ce_fab_write(struct ce_fab *fab, const struct ce_fab_write *write) {
    void *token = (void *)(uintptr_t)write->token;
    if (write->silent) {
        return (int32_t)fi_write(fab->endpoint, write->source, write->length, write->descriptor, write->peer,
            write->target, write->key, token);
    }
    return (int32_t)fi_writedata(fab->endpoint, write->source, write->length, write->descriptor, write->data,
        write->peer, write->target, write->key, token);
}

static int take_error(struct ce_fab *fab, struct ce_fab_event *event) {
    struct fi_cq_err_entry error;
    memset(&error, 0, sizeof error);
    ssize_t taken = fi_cq_readerr(fab->completions, &error, 0);
    if (taken <= 0) {
        return 0;
    }
    event->token = (uint64_t)(uintptr_t)error.op_context;
    event->data = 0;
    event->status = error.err > 0 ? -error.err : -EIO;
    return 1;
}

int32_t ce_fab_poll(struct ce_fab *fab, struct ce_fab_event *events, int32_t capacity) {
    struct fi_cq_data_entry taken[POLL_MAX];
    ssize_t count = fi_cq_read(fab->completions, taken, capacity < POLL_MAX ? (size_t)capacity : POLL_MAX);
    if (count == -FI_EAVAIL) {
        return take_error(fab, events);
    }
    if (count < 0) {
        return count == -FI_EAGAIN ? 0 : (int32_t)count;
    }
    int32_t told = 0;
    for (ssize_t i = 0; i < count; i++) {
        if (!(taken[i].flags & FI_REMOTE_CQ_DATA)) {
            continue;
        }
        events[told].token = 0;
        events[told].data = (uint32_t)taken[i].data;
        events[told].status = 1;
        told++;
    }

    /* Completions that tell nothing were taken: there may be more behind them. */
    return told > 0 || count == 0 ? told : ce_fab_poll(fab, events, capacity);
}

int32_t ce_fab_wait(struct ce_fab *fab, int32_t stop_fd, int32_t timeout_ms) {
    struct fid *waited[] = {&fab->completions->fid};
    if (fab->wait_fd < 0) {
        return -ENOSYS;
    }
    int may = fi_trywait(fab->fabric, waited, 1);
    if (may == -FI_EAGAIN) {
        return 1;
    }
    if (may) {
        return may;
    }
    struct pollfd both[] = {{fab->wait_fd, POLLIN, 0}, {stop_fd, POLLIN, 0}};
    int ready = poll(both, 2, timeout_ms);
    return ready < 0 ? (errno == EINTR ? 0 : -errno) : (both[0].revents != 0);
}

#endif
