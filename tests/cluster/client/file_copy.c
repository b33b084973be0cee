/* file_copy.c: appends stdin to a log in records of many sizes, and then prints the whole log.
 *
 *     file_copy CLUSTER.INI NET < FILE > COPY
 */
#include <thole.h>

#include <err.h>
#include <errno.h>
#include <stdio.h>

static void check(struct thole *client, int result)
{
    if (result < 0) {
        errx(1, "%s", thole_error_text(client));
    }
}

static void require_commit(void *context, const struct thole_completion *done)
{
    (void)context;
    if (done->outcome != THOLE_COMMITTED) {
        errx(1, "a record is not committed: %s", thole_reason_name(done->reason));
    }
}

static void print_log(struct thole *client)
{
    const struct thole_range range = {.size = sizeof range, .from = THOLE_START};
    struct thole_reader *reader = nullptr;
    check(client, thole_reader_open(client, &range, &reader));
    const struct thole_item *record = nullptr;
    int result = 0;
    while ((result = thole_reader_next(reader, &record, -1)) == 1) {
        if (fwrite(record->data, 1, record->bytes, stdout) != record->bytes) {
            err(1, "cannot print a record");
        }
    }
    check(client, result);
}

int main(int argc, char **argv)
{
    static char data[THOLE_RECORD_BYTES_MAX];
    if (argc != 3) {
        errx(2, "usage: file_copy CLUSTER.INI NET");
    }
    struct thole_settings settings = {.size = sizeof settings,
                                      .config_path = argv[1],
                                      .net = argv[2],
                                      .records_max = 64,
                                      .on_completion = require_commit};
    struct thole_error error;
    struct thole *client = thole_client_open(&settings, &error);
    if (client == nullptr) {
        errx(3, "%s", error.text);
    }
    for (size_t number = 0; !feof(stdin) && !ferror(stdin); number++) {
        size_t bytes = fread(data, 1, sizeof data >> number % 16, stdin);
        int result = 0;
        while ((result = thole_append(client, data, bytes, number)) == -EAGAIN) {
            check(client, thole_poll(client, -1));
        }
        check(client, result);
        check(client, thole_poll(client, 0));
    }
    check(client, thole_flush(client));
    print_log(client);
    thole_close(client);
    return 0;
}
