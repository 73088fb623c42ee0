using System;
using System.Buffers.Binary;
using System.Linq;
using System.Text;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Context;
using CoreEngine.Loop;
using CoreEngine.Model;

namespace CoreEngine.Lifecycle;

/// <summary>Asks a member whether it has erased a group's history.</summary>
/// <remarks>The request is <c>u32 group | u64 index</c>. Index 0 asks whether it could, and requests the feature level.
/// The reply is empty for yes, and otherwise <c>u8 isBlocked | text</c>.</remarks>
internal static class ErasureCalls
{
    private const string Service = "coreengine.erasure";
    private const int RequestBytes = sizeof(uint) + sizeof(ulong);

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    internal static void Serve(IEngineHost host, PeerCalls calls)
    {
        _ = host.Shards[0].Rpc!.Handlers.Register(Service, (_, request, _) => new(Reply(host, request.Span)));
        foreach (IEngineShard shard in host.Shards)
        {
            shard.Loop.Shard.PeerCalls = calls;
        }
    }

    /// <returns>Null for yes.</returns>
    internal static async Task<ErasureStep?> AskAsync(
        PeerCalls calls, uint replica, uint group, ulong index, CancellationToken cancellationToken)
    {
        byte[] request = new byte[RequestBytes];
        BinaryPrimitives.WriteUInt32LittleEndian(request, group);
        BinaryPrimitives.WriteUInt64LittleEndian(request.AsSpan(sizeof(uint)), index);
        CallResult result =
            await calls.CallAsync(replica, Service, request, Timeout, cancellationToken).ConfigureAwait(false);
        return result.Status switch
        {
            CallStatus.Replied when result.Reply.IsEmpty => null,
            CallStatus.Replied => new(Encoding.UTF8.GetString(result.Reply.Span[1..]), result.Reply.Span[0] != 0),
            CallStatus.NoHandler => new("runs 0.6.0 or earlier; upgrade it", true),
            _ => new("is down or unreachable", true),
        };
    }

    private static ReadOnlyMemory<byte> Reply(IEngineHost host, ReadOnlySpan<byte> request)
    {
        uint id = BinaryPrimitives.ReadUInt32LittleEndian(request);
        ulong index = BinaryPrimitives.ReadUInt64LittleEndian(request[sizeof(uint)..]);
        GroupRuntime? group = host.ReplicatedGroups().FirstOrDefault(it => it.Id == id);
        ErasureStep? step = group is null ? new("does not have the group open", true)
            : index == 0 ? RequestLevel(group)
            : Describe(group.Context, index);
        return step is var (text, isBlocked) ? (byte[])[isBlocked ? (byte)1 : (byte)0, .. Encoding.UTF8.GetBytes(text)]
            : [];
    }

    private static ErasureStep? RequestLevel(GroupRuntime group)
    {
        if (group.EngineOptions.FeatureLevel < FeatureLevels.Secrets)
        {
            return new($"supports only feature level {group.EngineOptions.FeatureLevel}; upgrade it", true);
        }

        group.Inbox.Post(() => group.Driver.RequestLevel(FeatureLevels.Secrets), static _ => { });
        return null;
    }

    private static ErasureStep? Describe(GroupContext group, ulong index) => group.Erasure switch
    {
        { } state when state.Finished >= index => null,
        _ when group.Fault is { } fault => new($"has stopped the group: {fault.Reason}", true),
        _ when group.Pause is not null => new("has paused the group; see its problems", true),
        { } state when state.Requested >= index => state.Step,
        _ when group.Shard.DiskProblem is not null => new("has a full disk; free space on its volume", true),
        _ when group.View.Read().Status.Leader == 0 => new("knows no leader", true),
        _ => new("has not applied the request yet"),
    };
}
