using CoreEngine.Model;

namespace CoreEngine.Protocol;

/// <summary>Limits on a leader's uncommitted and in-flight entries; see the options of the same names.</summary>
internal sealed record ReplicationWindows(
    int UncommittedBytesMax = Limits.UncommittedBytesMax,
    int UncommittedEntriesMax = Limits.UncommittedEntriesMax,
    int InflightBytesMax = Limits.InflightBytesMax,
    int InflightMessagesMax = Limits.InflightMessagesMax,
    int AppendEntriesMax = Limits.AppendEntriesMax,
    int AppendBytesMax = Limits.AppendBytesMax);
