/* The tools of power.sh. Write N sets a key to a value that follows from N, and three writers take turns.
     cuts write PORT FIRST END   writes, and marks each acknowledgement in the log of the device "recorded"
     cuts replay LOG IMAGE COUNT applies a dm-log-writes log up to its COUNT-th mark, and prints the marks
     cuts check PORT             reads marks, and checks that those writes are there and the last one's successor is not */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <fcntl.h>
#include <linux/dm-ioctl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define REQUIRE(condition) ((condition) ? (void)0 : err(1, "line %d: %s", __LINE__, #condition))

enum { WRITERS = 3, ROUND = 90, SMALL_WRITES = 18, SMALL_BYTES = 300, LARGE_BYTES = 400000 };
enum { SECTOR = 512, DISCARD_FLAG = 4, MARK_FLAG = 8 };

static char key[32];
static unsigned char value[LARGE_BYTES], found[LARGE_BYTES + 2];

/* Fills in a write's key and value, and returns its length. Large values overwrite, so that snapshots stay small. */
static int prepare(int write) {
    int is_small = write % ROUND < SMALL_WRITES;
    int length = is_small ? SMALL_BYTES : LARGE_BYTES;
    snprintf(key, sizeof key, is_small ? "small%d" : "large%d", is_small ? write : write % WRITERS);
    uint64_t noise = (uint64_t)write;
    for (int i = 0; i < length; i++) {
        noise = noise * 6364136223846793005u + 1442695040888963407u;
        value[i] = (unsigned char)(noise >> 56);
    }
    memcpy(value, &write, sizeof write);
    return length;
}

static FILE *dial(const char *port) {
    struct sockaddr_in address = {AF_INET, htons((uint16_t)atoi(port)), {htonl(INADDR_LOOPBACK)}, {0}};
    int server = socket(AF_INET, SOCK_STREAM, 0);
    REQUIRE(connect(server, (struct sockaddr *)&address, sizeof address) == 0);
    return fdopen(server, "r");
}

/* Starting dmsetup instead would give a late flush the time to finish. */
static void mark(int control, int write) {
    struct {
        struct dm_ioctl head;
        uint64_t sector;
        char text[32];
    } call = {.head = {.version = {4}, .data_size = sizeof call, .data_start = sizeof call.head, .name = "recorded"}};
    snprintf(call.text, sizeof call.text, "mark %d", write);
    REQUIRE(ioctl(control, DM_TARGET_MSG, &call) == 0);
}

static void write_some(const char *port, int first, int end) {
    FILE *server = dial(port);
    int control = open("/dev/mapper/control", O_RDWR);
    char reply[256];
    for (int n = first; n < end; n += WRITERS) {
        int length = prepare(n);
        dprintf(fileno(server), "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%d\r\n", strlen(key), key, length);
        REQUIRE(write(fileno(server), value, (size_t)length) == length && write(fileno(server), "\r\n", 2) == 2);
        REQUIRE(fgets(reply, sizeof reply, server));
        if (strcmp(reply, "+OK\r\n") != 0) {
            errx(1, "write %d: %s", n, reply);
        }
        mark(control, n);
    }
}

static void write_all(const char *port, int first, int end) {
    for (int writer = 0; writer < WRITERS; writer++) {
        if (fork() == 0) {
            write_some(port, first + writer, end);
            exit(0);
        }
    }
    for (int writer = 0, status; writer < WRITERS; writer++) {
        REQUIRE(wait(&status) > 0 && status == 0);
    }
}

/* The log has a write only from the flush that made it durable, so its prefix is the disk after a power cut. */
static void replay(FILE *log, FILE *image, int marks) {
    struct {
        uint64_t sector, sectors, flags, text_bytes;
        char text[SECTOR - 32];
    } entry;
    REQUIRE(log && image && fseek(log, SECTOR, SEEK_SET) == 0);
    while (marks > 0) {
        REQUIRE(fread(&entry, SECTOR, 1, log) == 1);
        if (entry.flags & MARK_FLAG) {
            printf("%.*s\n", (int)entry.text_bytes, entry.text);
            marks--;
        }
        REQUIRE(fseek(image, (long)entry.sector * SECTOR, SEEK_SET) == 0);
        for (uint64_t i = 0; i < entry.sectors && !(entry.flags & DISCARD_FLAG); i++) {
            REQUIRE(fread(found, SECTOR, 1, log) == 1 && fwrite(found, SECTOR, 1, image) == 1);
        }
    }
    REQUIRE(fclose(image) == 0);
}

/* Whether the key has the whole value of this write or of a later one. */
static int has(FILE *server, int write) {
    char reply[256];
    int length = prepare(write), stored;
    dprintf(fileno(server), "GET %s\r\n", key);
    REQUIRE(fgets(reply, sizeof reply, server) && reply[0] == '$');
    if (atoi(reply + 1) != length) {
        return 0;
    }
    REQUIRE(fread(found, (size_t)length + 2, 1, server) == 1);
    memcpy(&stored, found, sizeof stored);
    return stored >= write && prepare(stored) == length && memcmp(found, value, (size_t)length) == 0;
}

static void check(FILE *server) {
    int write = 0;
    while (scanf("%d", &write) == 1) {
        if (!has(server, write)) {
            errx(1, "write %d was acknowledged, and is lost", write);
        }
    }
    if (has(server, write + WRITERS)) {
        errx(1, "the cut is too late: write %d was not sent before it", write + WRITERS);
    }
}

int main(int count, char **words) {
    if (count == 5 && strcmp(words[1], "write") == 0) {
        write_all(words[2], atoi(words[3]), atoi(words[4]));
    } else if (count == 5 && strcmp(words[1], "replay") == 0) {
        replay(fopen(words[2], "r"), fopen(words[3], "r+"), atoi(words[4]));
    } else {
        REQUIRE(count == 3 && strcmp(words[1], "check") == 0);
        check(dial(words[2]));
    }
    return 0;
}
