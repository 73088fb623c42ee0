using System.Threading.Tasks;
using CoreEngine.Recipes.Encoding;
using CoreEngine.Recipes.Sharding;
using CoreEngine.Recipes.Storage;

namespace CoreEngine.Recipes.Transactions;

/// <summary>Reads a key from the source's copy of a slice in flight.</summary>
/// <remarks>The copy is current until the target has received it, so the target is asked second. This gives the latest
/// value but no timestamp up to which it holds, which a transaction would need.</remarks>
internal static class FrozenReads
{
    /// <returns>Null unless the key is frozen in this group and has no intent.</returns>
    internal static async ValueTask<StoreReply?> TryAsync(StoreCall call, uint group, StoreKey key)
    {
        (Transfer source, StoreReply read) = await PeekAsync(call, group, key).ConfigureAwait(false);
        if (read.Status != StoreStatus.Ok)
        {
            return null;
        }

        (Transfer target, _) = await PeekAsync(call, source.Target.Group, key).ConfigureAwait(false);
        return target.Version == source.Version && target.Phase == TransferPhase.Receiving ? read : null;
    }

    private static async ValueTask<(Transfer, StoreReply)> PeekAsync(StoreCall call, uint group, StoreKey key)
    {
        GroupReply reply = await call.Router
            .SendAsync(new(CallKind.Query, group, DataCommands.Peek(key)), call.Cancellation).ConfigureAwait(false);
        var reader = new WireReader(reply.Payload.Span);
        return (Transfer.Read(ref reader), StoreReply.Decode(reader.Rest));
    }
}
