/* A FUSE file system over a directory, whose durable writes and fsyncs are slow or hang.
 * Usage: slow_disk STATE DIRECTORY MOUNTPOINT
 * Prints a line once it is mounted.
 */
#define _GNU_SOURCE
#define _FILE_OFFSET_BITS 64
#define FUSE_USE_VERSION 31
#include <dirent.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse3/fuse.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define UNUSED __attribute__((unused))

typedef struct fuse_file_info File;

/* In the file that Lab.cs maps. Flushes may overlap. */
static volatile struct {
    int64_t flush_us, is_hung;
} *disk;

static int result(long value) { return value < 0 ? -errno : (int)value; }

static const char *relative(const char *path) { return path[1] != '\0' ? path + 1 : "."; }

static void wait_while_hung(void) {
    while (disk->is_hung) usleep(5000);
}

static void flush(void) {
    wait_while_hung();
    if (disk->flush_us != 0) usleep(disk->flush_us);
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
    config->hard_remove = config->use_ino = config->nullpath_ok = 1;
    connection->max_background = 64;
    return NULL;
}

static int on_getattr(const char *path, struct stat *status, File *file) {
    return result(file != NULL && file->fh != 0 ? fstat(file->fh, status) : lstat(relative(path), status));
}

static int on_create(const char *path, mode_t mode, File *file) {
    int descriptor = open(relative(path), file->flags & ~(O_DIRECT | O_SYNC), mode);
    file->fh = descriptor;
    return descriptor < 0 ? -errno : 0;
}

static int on_open(const char *path, File *file) { return on_create(path, 0, file); }

static int on_release(UNUSED const char *path, File *file) { return result(close(file->fh)); }

static int on_readdir(UNUSED const char *path, void *list, fuse_fill_dir_t add, UNUSED off_t offset, File *file,
                      UNUSED enum fuse_readdir_flags flags) {
    DIR *directory = fdopendir(openat(file->fh, ".", O_RDONLY));
    if (directory == NULL) return -errno;
    for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
        add(list, entry->d_name, &(struct stat){.st_ino = entry->d_ino, .st_mode = DTTOIF(entry->d_type)}, 0, 0);
    }
    return result(closedir(directory));
}

static int on_read(UNUSED const char *path, char *bytes, size_t size, off_t offset, File *file) {
    wait_while_hung();
    return result(pread(file->fh, bytes, size, offset));
}

/* The kernel follows a buffered write to an O_DSYNC file with an fsync, but not a direct one. */
static int on_write(UNUSED const char *path, const char *bytes, size_t size, off_t offset, File *file) {
    if (file->flags & O_DIRECT) {
        wait_while_hung();
        if (file->flags & O_DSYNC) flush();
    }
    return result(pwrite(file->fh, bytes, size, offset));
}

static int on_fsync(UNUSED const char *path, UNUSED int data_only, UNUSED File *file) {
    flush();
    return 0;
}

static int on_mkdir(const char *path, mode_t mode) { return result(mkdir(relative(path), mode)); }

static int on_unlink(const char *path) { return result(unlink(relative(path))); }

static int on_rmdir(const char *path) { return result(rmdir(relative(path))); }

static int on_link(const char *from, const char *to) { return result(link(relative(from), relative(to))); }

static int on_rename(const char *from, const char *to, unsigned flags) {
    return result(renameat2(AT_FDCWD, relative(from), AT_FDCWD, relative(to), flags));
}

static int on_truncate(const char *path, off_t size, File *file) {
    return result(file != NULL ? ftruncate(file->fh, size) : truncate(relative(path), size));
}

static int on_fallocate(UNUSED const char *path, int mode, off_t offset, off_t size, File *file) {
    return result(fallocate(file->fh, mode, offset, size));
}

static int on_statfs(UNUSED const char *path, struct statvfs *status) { return result(statvfs(".", status)); }

static int on_chmod(const char *path, mode_t mode, File *file) {
    return result(file != NULL ? fchmod(file->fh, mode) : chmod(relative(path), mode));
}

int main(int argc, char **argv) {
    static const struct fuse_operations operations = {
        .init = on_init, .getattr = on_getattr, .create = on_create, .open = on_open, .opendir = on_open,
        .release = on_release, .releasedir = on_release, .readdir = on_readdir, .read = on_read, .write = on_write,
        .fsync = on_fsync, .fsyncdir = on_fsync, .mkdir = on_mkdir, .unlink = on_unlink, .rmdir = on_rmdir,
        .link = on_link, .rename = on_rename, .truncate = on_truncate, .fallocate = on_fallocate,
        .statfs = on_statfs, .chmod = on_chmod,
    };
    if (argc != 4) errx(2, "usage: slow_disk STATE DIRECTORY MOUNTPOINT");
    disk = mmap(NULL, sizeof *disk, PROT_READ, MAP_SHARED, open(argv[1], O_RDONLY), 0);
    if (disk == MAP_FAILED) err(1, "%s", argv[1]);
    if (chdir(argv[2]) != 0) err(1, "%s", argv[2]);

    struct fuse_args arguments = FUSE_ARGS_INIT(1, argv);
    struct fuse *fuse = fuse_new(&arguments, &operations, sizeof operations, NULL);
    if (fuse == NULL || fuse_mount(fuse, argv[3]) != 0) errx(1, "cannot mount %s", argv[3]);
    puts("ready");
    fflush(stdout);
    return fuse_loop_mt(fuse, 0) != 0;
}
