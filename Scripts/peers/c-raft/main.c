// A minimal replicated store on canonical/raft and its libuv backend, for Scripts/bench-raft.
//
//   c-raft DIRECTORY INDEX CLIENT_PORT PEER_ADDRESS PEER_ADDRESS PEER_ADDRESS
//
// It speaks just enough of the Redis protocol for redis-benchmark: SET, GET and ROLE. It listens on 127.0.0.1 and
// trusts its clients. All requests of one turn of the event loop become one log entry. Reads go through the log too,
// as a barrier if the turn has no write, so they are linearizable.

#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    SERVER_COUNT = 3,
    // The library's defaults are 1,024 and 128 entries. Frequent snapshots would slow it down.
    SNAPSHOT_ENTRIES = 100000,
    TRAILING_ENTRIES = 10240,
    BUCKET_COUNT = 1 << 20,
    READ_BYTES = 16 << 10,
    PAIR_HEADER_BYTES = 8,
};

#define REQUIRE(call)                                       \
    do {                                                    \
        int code = (call);                                  \
        if (code != 0) {                                    \
            fprintf(stderr, "%s fails: %d\n", #call, code); \
            exit(1);                                        \
        }                                                   \
    } while (0)

struct text {
    const char *bytes;
    uint32_t size;
};

struct buffer {
    char *bytes;
    size_t size, capacity;
};

// Returns room for `size` more bytes.
static char *reserve(struct buffer *buffer, size_t size) {
    if (buffer->size + size > buffer->capacity) {
        buffer->capacity = 2 * (buffer->size + size);
        buffer->bytes = realloc(buffer->bytes, buffer->capacity);
    }
    return buffer->bytes + buffer->size;
}

static void append(struct buffer *buffer, const void *bytes, size_t size) {
    memcpy(reserve(buffer, size), bytes, size);
    buffer->size += size;
}

// The store

struct pair {
    struct pair *next;
    uint32_t key_size, value_size;
    char bytes[];  // the key, then the value
};

static struct pair *buckets[BUCKET_COUNT];

// Returns the link to the key's pair, or the empty link at the end of its bucket.
static struct pair **find(struct text key) {
    uint64_t hash = 14695981039346656037u;  // FNV-1a
    for (uint32_t i = 0; i < key.size; i++) hash = (hash ^ (unsigned char)key.bytes[i]) * 1099511628211u;
    struct pair **link = &buckets[(hash ^ hash >> 32) % BUCKET_COUNT];
    while (*link && ((*link)->key_size != key.size || memcmp((*link)->bytes, key.bytes, key.size) != 0)) {
        link = &(*link)->next;
    }
    return link;
}

static void set(struct text key, struct text value) {
    struct pair **link = find(key), *old = *link;
    if (!old || old->value_size != value.size) {
        *link = malloc(sizeof **link + key.size + value.size);
        **link = (struct pair){old ? old->next : NULL, key.size, value.size};
        memcpy((*link)->bytes, key.bytes, key.size);
        free(old);
    }
    memcpy((*link)->bytes + key.size, value.bytes, value.size);
}

// The state machine. An entry or a snapshot is a list of pairs: two sizes, the key, the value.

static void append_pair(struct buffer *buffer, struct text key, struct text value) {
    uint32_t sizes[] = {key.size, value.size};
    append(buffer, sizes, PAIR_HEADER_BYTES);
    append(buffer, key.bytes, key.size);
    append(buffer, value.bytes, value.size);
}

// The library owns the result. It requires a multiple of 8 bytes, and at least one.
static struct raft_buffer padded_copy(const struct buffer *buffer) {
    size_t size = buffer->size / 8 * 8 + 8;
    struct raft_buffer copy = {.base = raft_calloc(1, size), .len = size};
    if (buffer->size > 0) memcpy(copy.base, buffer->bytes, buffer->size);
    return copy;
}

static void set_all(const struct raft_buffer *pairs) {
    const char *next = pairs->base, *end = next + pairs->len;
    while (end - next >= PAIR_HEADER_BYTES) {
        uint32_t sizes[2];
        memcpy(sizes, next, PAIR_HEADER_BYTES);
        if (sizes[0] == 0) return;  // padding
        next += PAIR_HEADER_BYTES;
        set((struct text){next, sizes[0]}, (struct text){next + sizes[0], sizes[1]});
        next += sizes[0] + sizes[1];
    }
}

static int apply(struct raft_fsm *machine, const struct raft_buffer *entry, void **result) {
    set_all(entry);
    *result = NULL;
    return 0;
}

static int take_snapshot(struct raft_fsm *machine, struct raft_buffer *parts[], unsigned *count) {
    struct buffer all = {0};
    for (size_t i = 0; i < BUCKET_COUNT; i++) {
        for (struct pair *pair = buckets[i]; pair; pair = pair->next) {
            struct text value = {pair->bytes + pair->key_size, pair->value_size};
            append_pair(&all, (struct text){pair->bytes, pair->key_size}, value);
        }
    }
    *count = 1;
    *parts = raft_malloc(sizeof **parts);
    **parts = padded_copy(&all);
    free(all.bytes);
    return 0;
}

static int restore(struct raft_fsm *machine, struct raft_buffer *snapshot) {
    set_all(snapshot);
    raft_free(snapshot->base);
    return 0;
}

// Clients

struct client {
    uv_tcp_t socket;  // first, so that a handle is also its client
    int references;   // the socket, and each request in progress
    struct buffer input;
};

struct request {
    struct client *client;
    struct text key;  // an owned copy for GET; no bytes for SET
};

struct batch {
    union {  // first, so that the library's request is also its batch
        struct raft_apply apply;
        struct raft_barrier barrier;
    };
    struct buffer requests;
};

static struct raft raft;
// What has arrived in this turn of the event loop.
static struct buffer requests, entry;

static void release(struct client *client) {
    if (--client->references > 0) return;
    free(client->input.bytes);
    free(client);
}

static void closed(uv_handle_t *handle) { release((struct client *)handle); }

static void disconnect(struct client *client) {
    if (!uv_is_closing((uv_handle_t *)client)) uv_close((uv_handle_t *)client, closed);
}

static void sent(uv_write_t *write, int status) { free(write); }

static void reply(struct client *client, const char *bytes, size_t size) {
    if (uv_is_closing((uv_handle_t *)client)) return;
    uv_buf_t part = uv_buf_init((char *)bytes, size);
    int result = uv_try_write((uv_stream_t *)client, &part, 1);
    size_t written = result < 0 ? 0 : result;
    if (written == size) return;
    uv_write_t *write = malloc(sizeof *write + size - written);
    part = uv_buf_init(memcpy(write + 1, bytes + written, size - written), size - written);
    uv_write(write, (uv_stream_t *)client, &part, 1, sent);
}

static void append_answer(struct buffer *output, struct request request, int status) {
    if (status != 0) return append(output, "-ERR not committed\r\n", 20);
    if (!request.key.bytes) return append(output, "+OK\r\n", 5);
    struct pair *pair = *find(request.key);
    if (!pair) return append(output, "$-1\r\n", 5);
    char header[16];
    append(output, header, sprintf(header, "$%u\r\n", pair->value_size));
    append(output, pair->bytes + pair->key_size, pair->value_size);
    append(output, "\r\n", 2);
}

// Answers consecutive requests of one client with one system call.
static void finish(struct batch *batch, int status) {
    static struct buffer output;
    struct request *all = (struct request *)batch->requests.bytes;
    size_t count = batch->requests.size / sizeof *all;
    for (size_t i = 0; i < count; i++) {
        append_answer(&output, all[i], status);
        if (i + 1 == count || all[i + 1].client != all[i].client) {
            reply(all[i].client, output.bytes, output.size);
            output.size = 0;
        }
        free((char *)all[i].key.bytes);
        release(all[i].client);
    }
    free(all);
    free(batch);
}

static void applied(struct raft_apply *request, int status, void *result) { finish((struct batch *)request, status); }

static void passed(struct raft_barrier *request, int status) { finish((struct batch *)request, status); }

// Runs before the event loop waits.
static void submit(uv_prepare_t *handle) {
    if (requests.size == 0) return;
    struct batch *batch = calloc(1, sizeof *batch);
    batch->requests = requests;
    requests = (struct buffer){0};
    int status;
    if (entry.size > 0) {
        struct raft_buffer copy = padded_copy(&entry);
        entry.size = 0;
        status = raft_apply(&raft, &batch->apply, &copy, 1, applied);
        if (status != 0) raft_free(copy.base);
    } else {
        status = raft_barrier(&raft, &batch->barrier, passed);
    }
    if (status != 0) finish(batch, status);
}

static bool is_word(struct text word, const char *name) {
    return word.size == strlen(name) && strncasecmp(word.bytes, name, word.size) == 0;
}

static void execute(struct client *client, const struct text *words, int count) {
    struct request request = {.client = client};
    if (count == 3 && is_word(words[0], "SET")) {
        append_pair(&entry, words[1], words[2]);
    } else if (count == 2 && is_word(words[0], "GET")) {
        request.key = (struct text){memcpy(malloc(words[1].size + 1), words[1].bytes, words[1].size), words[1].size};
    } else {
        const char *role = raft_state(&raft) == RAFT_LEADER ? "+leader\r\n" : "+follower\r\n";
        const char *answer = count == 1 && is_word(words[0], "ROLE") ? role : "-ERR unknown command\r\n";
        return reply(client, answer, strlen(answer));
    }
    client->references++;
    append(&requests, &request, sizeof request);
}

// Reads a line such as "$256". Returns false if it is incomplete.
static bool take_number(const char **next, const char *end, uint32_t *number) {
    const char *line_end = memchr(*next, '\n', end - *next);
    if (!line_end) return false;
    *number = 0;
    for (const char *digit = *next + 1; digit < line_end - 1; digit++) *number = *number * 10 + (*digit - '0');
    *next = line_end + 1;
    return true;
}

// Executes the first command. Returns its end, or NULL if it is incomplete.
static const char *take_command(struct client *client, const char *next, const char *end) {
    struct text words[3];
    uint32_t count, size;
    if (!take_number(&next, end, &count)) return NULL;
    for (uint32_t i = 0; i < count; i++) {
        if (!take_number(&next, end, &size) || (size_t)(end - next) < (size_t)size + 2) return NULL;
        if (i < 3) words[i] = (struct text){next, size};
        next += size + 2;
    }
    execute(client, words, count);
    return next;
}

static void provide_room(uv_handle_t *handle, size_t suggested, uv_buf_t *room) {
    struct buffer *input = &((struct client *)handle)->input;
    char *start = reserve(input, READ_BYTES);
    *room = uv_buf_init(start, input->capacity - input->size);
}

static void received(uv_stream_t *stream, ssize_t size, const uv_buf_t *room) {
    struct client *client = (struct client *)stream;
    if (size < 0) return disconnect(client);
    const char *next = client->input.bytes, *end = next + client->input.size + size;
    for (const char *after; (after = take_command(client, next, end));) next = after;
    client->input.size = end - next;
    memmove(client->input.bytes, next, client->input.size);
}

static void accept_client(uv_stream_t *listener, int status) {
    struct client *client = calloc(1, sizeof *client);
    client->references = 1;
    uv_tcp_init(listener->loop, &client->socket);
    if (uv_accept(listener, (uv_stream_t *)client) != 0) return disconnect(client);
    uv_tcp_nodelay(&client->socket, 1);
    uv_read_start((uv_stream_t *)client, provide_room, received);
}

// Peers. The library leaves Nagle's algorithm on, which causes stalls of 40 ms under load. This turns it off.

static struct raft_uv_transport library_transport;
static raft_uv_connect_cb library_connected;

static void connected(struct raft_uv_connect *request, struct uv_stream_s *stream, int status) {
    if (stream) uv_tcp_nodelay((uv_tcp_t *)stream, 1);
    library_connected(request, stream, status);
}

static int connect_peer(struct raft_uv_transport *transport, struct raft_uv_connect *request, raft_id id,
                        const char *address, raft_uv_connect_cb callback) {
    library_connected = callback;  // always the same function
    return library_transport.connect(transport, request, id, address, connected);
}

static void start_raft(uv_loop_t *loop, const char *directory, int index, char **addresses) {
    static struct raft_uv_transport transport;
    static struct raft_io io;
    static struct raft_fsm machine = {.version = 1, .apply = apply, .snapshot = take_snapshot, .restore = restore};
    REQUIRE(raft_uv_tcp_init(&transport, loop));
    library_transport = transport;
    transport.connect = connect_peer;
    REQUIRE(raft_uv_init(&io, loop, directory, &transport));
    raft_uv_set_connect_retry_delay(&io, 100);
    REQUIRE(raft_init(&raft, &io, &machine, index + 1, addresses[index]));

    struct raft_configuration members;
    raft_configuration_init(&members);
    for (int i = 0; i < SERVER_COUNT; i++) REQUIRE(raft_configuration_add(&members, i + 1, addresses[i], RAFT_VOTER));
    REQUIRE(raft_bootstrap(&raft, &members));
    raft_configuration_close(&members);
    raft_set_snapshot_threshold(&raft, SNAPSHOT_ENTRIES);
    raft_set_snapshot_trailing(&raft, TRAILING_ENTRIES);
    raft_set_pre_vote(&raft, true);
    REQUIRE(raft_start(&raft));
}

int main(int count, char **words) {
    if (count != 4 + SERVER_COUNT || (unsigned)atoi(words[2]) >= SERVER_COUNT) {
        fputs("usage: c-raft DIRECTORY INDEX CLIENT_PORT PEER_ADDRESS PEER_ADDRESS PEER_ADDRESS\n", stderr);
        return 2;
    }
    signal(SIGPIPE, SIG_IGN);
    uv_loop_t *loop = uv_default_loop();
    start_raft(loop, words[1], atoi(words[2]), words + 4);

    uv_tcp_t listener;
    struct sockaddr_in address;
    uv_ip4_addr("127.0.0.1", atoi(words[3]), &address);
    uv_tcp_init(loop, &listener);
    REQUIRE(uv_tcp_bind(&listener, (struct sockaddr *)&address, 0));
    REQUIRE(uv_listen((uv_stream_t *)&listener, 1024, accept_client));

    uv_prepare_t before_waiting;
    uv_prepare_init(loop, &before_waiting);
    uv_prepare_start(&before_waiting, submit);
    return uv_run(loop, UV_RUN_DEFAULT);
}
