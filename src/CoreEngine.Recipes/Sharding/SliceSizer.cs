using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Sharding;

/// <summary>Enlarges the slices of one move while the keys that remain do not become fewer.</summary>
/// <remarks>Writers can add keys faster than slices of any size copy them. The factor of growth therefore grows too,
/// until one slice covers the remainder and pauses those writers.</remarks>
internal sealed class SliceSizer(StoreRouter router, PendingMove move, int initialBytes)
{
    /// <summary>The keys that one query counts, and the average that is counted per slice of the initial size.
    /// </summary>
    internal const int CountedKeysMax = 16_384;

    private long _bytes = initialBytes;
    private long _factor = 2;
    private long _keys = long.MaxValue;

    /// <summary>The map version at which to count again.</summary>
    private ulong _due;

    internal PendingMove Move => move;

    /// <summary>Returns the size of the slice of a map version.</summary>
    internal async Task<int> NextAsync(ulong version, KeyRange remaining, CancellationToken cancellationToken)
    {
        if (version >= _due && await CountAsync(remaining, cancellationToken).ConfigureAwait(false) is { } keys)
        {
            _factor = keys > _keys ? long.Min(2 * _factor, int.MaxValue) : 2;
            _bytes = keys < _keys ? _bytes : long.Min(_bytes * _factor, int.MaxValue);
            _keys = keys;
            _due = version + 1 + (ulong)(keys / (CountedKeysMax * (_bytes / initialBytes)));
        }

        return (int)_bytes;
    }

    /// <returns>Null if the source does not answer.</returns>
    private async Task<long?> CountAsync(KeyRange range, CancellationToken cancellationToken)
    {
        for (long keys = 0; ;)
        {
            GroupReply reply = await router
                .SendAsync(new(CallKind.Query, move.Source, DataCommands.Count(range)), cancellationToken)
                .ConfigureAwait(false);
            var reader = new WireReader(reply.Payload.Span);
            keys += (long)reader.ReadVarint(CountedKeysMax);
            if (reader.Rest.IsEmpty)
            {
                return reader.IsComplete ? keys : null;
            }

            range = range with { Start = reader.ReadKey() };
        }
    }
}
