/* no_bulk_aes.c: takes the place of bulk_aes.c in a build without intel-ipsec-mb. */
#include "engine/seal/bulk_aes.h"

struct bulk_aes bulk_aes_load(void)
{
    return (struct bulk_aes){0};
}

const char *bulk_aes_package(void)
{
    return nullptr;
}
