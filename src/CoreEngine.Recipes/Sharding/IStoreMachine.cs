using System;
using System.Buffers;

namespace CoreEngine.Recipes.Sharding;

/// <param name="IsUnawaited">No caller waits on this replica, so the reply may be left out.</param>
internal readonly record struct EntryPosition(ulong Term, ulong Index, ulong Stamp, bool IsUnawaited = false);

/// <summary>The state machine of the map or of a data group. Requests and replies are bytes, so that they can come
/// from another replica.</summary>
internal interface IStoreMachine : IStateMachine
{
    /// <summary>Applies one command. The reply is empty unless the outcome is Applied.</summary>
    GroupOutcome Execute(ReadOnlySpan<byte> command, EntryPosition entry, ArrayBufferWriter<byte> reply);

    /// <summary>Answers a query without changing anything.</summary>
    GroupOutcome Query(ReadOnlySpan<byte> query, ArrayBufferWriter<byte> reply);
}

/// <summary>Carries the outcome of a command in the last byte of its reply.</summary>
internal static class MachineReplies
{
    internal static void Apply(
        IStoreMachine machine, ArrayBufferWriter<byte> reply, in CommittedBatch batch, ref ReplyWriter replies)
    {
        foreach (CommittedEntry entry in batch)
        {
            reply.ResetWrittenCount();
            var position = new EntryPosition(entry.Term, entry.Index, entry.Stamp, IsUnawaited: !replies.IsWanted);
            GroupOutcome outcome = machine.Execute(entry.Command, position, reply);
            reply.Write([(byte)outcome]);
            replies.Reply(entry, reply.WrittenSpan);
        }
    }

    internal static GroupReply Read(ReadOnlyMemory<byte> reply) =>
        reply.IsEmpty ? default : new GroupReply((GroupOutcome)reply.Span[^1], reply[..^1]);
}
