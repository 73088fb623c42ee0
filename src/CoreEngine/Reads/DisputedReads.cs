using System.Collections.Generic;
using CoreEngine.Context;
using CoreEngine.Model;

namespace CoreEngine.Reads;

/// <summary>Enforces a <see cref="StateDispute"/>, at every level of read and after every fallback.</summary>
internal static class DisputedReads
{
    internal static void Refuse(GroupContext group, List<ReadyRead> ready)
    {
        Refusal refusal = group.Dispute?.RefusalFor(group) ?? default;
        for (int i = 0; refusal.Code != RefusalCode.None && i < ready.Count; i++)
        {
            ready[i] = ready[i].Request.Level.IgnoresDispute ? ready[i]
                : new(ready[i].Request, ReadResult.Refused(refusal));
        }
    }
}
