using System;
using System.Buffers.Binary;
using System.Linq;
using System.Runtime.CompilerServices;
using System.Threading;
using System.Threading.Tasks;
using static System.Text.Encoding;

namespace CoreEngine.Recipes.Outbox;

/// <summary>Drops the effects that are retained for a restored sink, before the group's history is erased.</summary>
/// <remarks><see cref="Group.EraseHistoryAsync"/> calls the members with the group's <c>u32</c> ID until one has done
/// it. The reply is a zero byte for that, empty if the group has had no dispatcher there, or else an error.</remarks>
internal static class DeliveredEffects
{
    private static readonly ConditionalWeakTable<Engine, ConditionalWeakTable<Group, GroupLog>> Outboxes = [];

    internal static void ServeErasures(Engine engine, Group group, GroupLog log)
    {
        ConditionalWeakTable<Group, GroupLog> added = [];
        if (Outboxes.TryAdd(engine, added))
        {
            _ = engine.Calls.Register("coreengine.before-erasure", async (_, request, token) =>
            {
                uint id = BinaryPrimitives.ReadUInt32LittleEndian(request.Span);
                return engine.Groups.FirstOrDefault(it => it.Number == id) is { } open
                    && added.TryGetValue(open, out GroupLog? found)
                        ? UTF8.GetBytes(await DropAsync(open, found, token).ConfigureAwait(false) ?? "\0")
                        : ReadOnlyMemory<byte>.Empty;
            });
        }

        Outboxes.GetOrCreateValue(engine).AddOrUpdate(group, log);
    }

    /// <returns>The error, or null.</returns>
    private static async Task<string?> DropAsync(Group group, GroupLog log, CancellationToken token)
    {
        QueryResult<ulong> rewinds = await group.As<IOutboxMachine>().QueryAsync(
            static machine => machine.Backlog.Read(static (_, history) => history.Rewinds), Read.Linearizable, token)
            .ConfigureAwait(false);
        if (!rewinds.IsGranted)
        {
            return $"{rewinds.Point.Refusal}";
        }

        var drop = new ControlCommand.Report(new(group.Status.Term, rewinds.Value), 0, 0, []);
        OutboxResult result = await log.ProposeAsync(drop, token).ConfigureAwait(false);
        return result.Status == CommandStatus.Applied ? null : $"{result.Error}";
    }
}
