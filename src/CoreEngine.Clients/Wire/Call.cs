using CoreEngine.Hosting;
using CoreEngine.Model;

namespace CoreEngine.Clients.Wire;

/// <summary>What both sides need to know of a call.</summary>
internal sealed partial class Call
{
    /// <summary>Whether it waits for a change, and so may stay open for any time.</summary>
    internal bool IsWatch => Query?.HasUnless == true || Lock?.Operation == LockCall.Types.Operation.Watch;

    /// <summary>Empty unless it calls a replicated class.</summary>
    internal string Method => Command?.Method ?? Query?.Method ?? "";

    internal static string NameOf(SharedService service) => $"{service.Kind}:{service.Name}";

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
}
