/* proto_types.c: see proto_types.h. */
#include "proto_types.h"

const ProtobufCMessageDescriptor *ch__type_in_list(const ProtobufCMessageDescriptor *const *types,
                                                   struct base_bytes name)
{
    for (; types && *types; types++)
        if (base_bytes_eq_str(name, (*types)->name))
            return *types;
    return NULL;
}

/* The recursion ends, because protoc refuses a cycle of imports. */
const ProtobufCMessageDescriptor *ch__type_in_file(const struct ch_proto_file *file,
                                                   struct base_bytes name)
{
    if (!file)
        return NULL;
    const ProtobufCMessageDescriptor *type = ch__type_in_list(file->messages, name);
    for (size_t i = 0; !type && i < file->import_count; i++)
        type = ch__type_in_file(file->imports[i], name);
    return type;
}
