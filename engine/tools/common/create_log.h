/* create_log.h: creates the log of a node.
 *
 * DATA, wherever a command takes it, is a folder that holds the log in a file `log`, or a block
 * device.
 */
#ifndef ENGINE_TOOLS_COMMON_CREATE_LOG_H
#define ENGINE_TOOLS_COMMON_CREATE_LOG_H

#include "engine/base/fault.h"
#include "storage/layout/format.h"

#include <stddef.h>
#include <stdint.h>

#define DATA_LOG_NAME "log"

/* Write the path of the log of DATA into `path`. Returns false when it is too long. */
MUST_USE bool data_log_path(const char *data, char *path, size_t path_bytes);

/* A random id other than 0, for a store, a cluster or a client. */
uint64_t random_id(void);

/* Create an empty log of `bytes` in DATA, and the folder if it is missing. Refuses a folder that is
 * not empty and a device that holds data, unless `force`: that replaces a log if the new one fits,
 * and leaves other files alone. Always refuses a log or a device that is in use. Returns 0, or
 * -errno with the fault set and no new file left. */
MUST_USE int create_log(const char *data,
                        uint64_t bytes,
                        const struct format_config *config,
                        bool force,
                        struct fault *fault);

/* Refuse what create_log() would refuse to replace without `force`. Changes nothing. Returns 0, or
 * -errno with the fault set. */
MUST_USE int create_log_check(const char *data, struct fault *fault);

/* Whether an entry of a data folder has the name of a further group's folder. */
bool data_is_group_folder(const char *name);

/* How to create a log with other contents. */
struct log_source {
    uint64_t bytes;
    bool quick;         /* Allocate the file, and write no zeros. */
    bool writes_all;    /* `write` fills every block, and checks the size of a device. */
    const char *suffix; /* Of the file's name until the log is complete. */
    int (*write)(void *context, const char *path, struct fault *fault);
    void *context;
};

/* Fill a block device, or create a file: under a temporary name, so that an interruption leaves no
 * log, and the command can be repeated. Never replaces a file. Returns 0, or what source->write()
 * returned, or -errno; then with the fault set and no new file left. */
MUST_USE int
create_log_from(const char *path, const struct log_source *source, struct fault *fault);

/* Create the folder DATA if nothing has that name; `created` tells. Returns 0, or -errno with the
 * fault set. */
MUST_USE int create_log_folder(const char *data, bool *created, struct fault *fault);

/* Check that a folder is empty, apart from what mkfs creates, the folders of groups and the file
 * `known`; with nullptr, apart from what an interrupted format left, and the message offers
 * --force. Returns 0, or -errno with the fault set. */
MUST_USE int create_log_check_folder(const char *data, const char *known, struct fault *fault);

/* Check that a device whose ends are zero holds no entries of a log either. `advice` ends the
 * message. Reads a few pages of each MiB at its start. Returns 0, or -errno with the fault set. */
MUST_USE int create_log_check_no_entries(const char *path, const char *advice, struct fault *fault);

#endif
