using System;
using System.Security.Cryptography;
using CoreEngine.Hosting;
using CoreEngine.Model;

namespace CoreEngine.Clients.Wire;

/// <summary>What both sides need to know of a call.</summary>
internal sealed partial class Call
{
    /// <summary>Whether it waits for a change, and so may stay open for any time.</summary>
    internal bool IsWatch => Query?.HasUnless == true || Lock?.Operation == LockCall.Types.Operation.Watch;

    /// <summary>Whether its reply may be large, and can be asked for again.</summary>
    internal bool IsRead => Query is not null || Cache?.Operation == CacheRequest.Types.Operation.Get
        || Lock?.Operation == LockCall.Types.Operation.List;

    /// <summary>Empty unless it calls a replicated class.</summary>
    internal string Method => Command?.Method ?? Query?.Method ?? "";

    /// <summary>On the replica: when it arrived, on the monotonic clock.</summary>
    internal long ReceivedNs { get; set; }

    /// <summary>On the replica: how long its caller waits from then, if it has said so.</summary>
    internal TimeSpan Timeout { get; set; } = TimeSpan.MaxValue;

    /// <summary>On the replica: it comes from another language, and not over the stream.</summary>
    internal bool IsUnary { get; set; }

    internal static string NameOf(SharedService service) => $"{service.Kind}:{service.Name}";

    /// <summary>Finds a value that a caller in another language has left out, and that would pass for a valid one.
    /// </summary>
    /// <returns>The cause and the remedy, or null.</returns>
    internal string? FindMistake() => FindMistake(Command?.Key) ?? FindMistake(Query);

    /// <summary>The reply to a command or query that has not run.</summary>
    /// <param name="cause">Null for the refusal's own text.</param>
    internal Reply Refuse(Refusal refusal, string? cause)
    {
        string error = cause is null ? $"{refusal}" : $"{refusal.Code}: {cause}";
        if (Query is not null)
        {
            return new() { Query = new() { Error = error, Evidence = ReadResult.Refused(refusal).ToMessage() } };
        }

        CommitEvidence evidence = new Receipt { Outcome = Outcome.Refused, Refusal = refusal }.ToMessage();
        return new()
        {
            Command = new() { Outcome = CommandReply.Types.Outcome.Refused, Error = error, Evidence = evidence },
        };
    }

    private static string? FindMistake(Key? key) => key switch
    {
        { Text: "", High: 0, Low: 0 } => "The key is empty. Give it a text or 128 bits, or leave the key out.",
        { Text: not "" } and not { High: 0, Low: 0 } => "The key has both a text and 128 bits. Give it only one.",
        _ => null,
    };

    private static string? FindMistake(QueryRequest? query) => query switch
    {
        { Unless.Length: not (0 or SHA256.HashSizeInBytes) } =>
            $"'unless' has {query.Unless.Length} bytes. Pass the 32 bytes of the last result's SHA-256 hash.",
        { Token: "", HasUnless: false, Freshness.Amount: 0 }
            and { Freshness.Level: Freshness.Types.Level.AtLeast or Freshness.Types.Level.AsOf } =>
            "The read level has no index. Set 'amount' to the index of an earlier reply.",
        _ => null,
    };
}
