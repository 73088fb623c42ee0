using System;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Protocol.Crdt;

/// <summary>An object's encoded path: <c>u8 depth</c>, then <c>u8 kind | name</c> per level, outermost first.</summary>
internal static class ObjectPath
{
    /// <summary>Reads and validates a path.</summary>
    /// <returns>False if it is malformed, exceeds a limit, or nests an object in a kind that holds none.</returns>
    internal static bool TryRead(scoped ref ByteReader source, out ReadOnlySpan<byte> path)
    {
        ReadOnlySpan<byte> start = source.Rest;
        int begin = source.Position;
        path = default;
        if (!source.TryByte(out byte depth) || depth is 0 or > CrdtLimits.DepthMax)
        {
            return false;
        }

        ObjectKind holder = ObjectKind.Root;
        for (int i = 0; i < depth; i++)
        {
            if (!HoldsObjects(holder) || !source.TryByte(out byte kind) || kind == (byte)ObjectKind.Root
                || !source.TryBytes(CrdtLimits.NameBytesMax, out _))
            {
                return false;
            }

            holder = (ObjectKind)kind;
        }

        path = start[..(source.Position - begin)];
        return true;
    }

    /// <summary>Appends a path to a root path, which may be empty.</summary>
    internal static byte[] Join(ReadOnlySpan<byte> root, ReadOnlySpan<byte> path) =>
        root.IsEmpty ? [.. path] : [(byte)(root[0] + path[0]), .. root[1..], .. path[1..]];

    internal static bool HoldsObjects(ObjectKind kind) =>
        kind is ObjectKind.Root or ObjectKind.Map or ObjectKind.UpdateWinsMap;

    /// <summary>Whether any level of a validated path has a kind.</summary>
    internal static bool Contains(ReadOnlySpan<byte> path, ObjectKind kind)
    {
        var levels = new ByteReader(path[1..]);
        while (levels.TryByte(out byte level) && levels.TryBytes(path.Length, out _))
        {
            if ((ObjectKind)level == kind)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The kind of the innermost object of a validated path.</summary>
    internal static ObjectKind KindOf(ReadOnlySpan<byte> path)
    {
        var reader = new ByteReader(path);
        _ = reader.TryByte(out byte depth);
        byte kind = 0;
        for (int i = 0; i < depth; i++)
        {
            _ = reader.TryByte(out kind);
            _ = reader.TryBytes(CrdtLimits.NameBytesMax, out _);
        }

        return (ObjectKind)kind;
    }
}
