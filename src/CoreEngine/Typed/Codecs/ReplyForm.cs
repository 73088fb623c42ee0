using System;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Releases;

namespace CoreEngine.Typed.Codecs;

/// <summary>Hashes the JSON of one type of reply. A release that changes the type gets another format.</summary>
internal sealed class ReplyForm(Shape shape)
{
    private readonly ulong _format =
        JsonTree.Hash([.. shape.ToBytes(), .. shape.Reachable().Keys.SelectMany(static it => it.Hint)]);

    /// <summary>Equal hash tables can list their items in different orders.</summary>
    private readonly bool _hasKeys = shape.Reachable().Keys.Any(static it => it.Kind is Shape.Map or Shape.Set);

    internal Fingerprint Hash(ReadOnlySpan<byte> json) =>
        Fingerprint.Of(_format, _hasKeys ? new JsonTree().Hash(json, shape) : Crc32C.Compute(json));
}
