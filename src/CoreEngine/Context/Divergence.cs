using CoreEngine.IO;

namespace CoreEngine.Context;

/// <summary>The outcomes of every check that compares replicas: by digest, report, checkpoint or snapshot.</summary>
internal static class Divergence
{
    /// <summary>A quorum has another state or log, so this replica stops the group.</summary>
    internal static void Stop(GroupContext group, string reason) => group.Control.Fail(new EngineFault(reason, null));

    /// <summary>Replicas differ, and this one continues.</summary>
    internal static void Log(GroupContext group, string text) => group.Report(LogEvent.StateDiverged, text);

    /// <summary>Nothing shows which state is right, so health reports it until <see cref="Clear"/>.</summary>
    internal static void Dispute(GroupContext group, string text) => group.SetProblem(LogEvent.StateDiverged, text);

    internal static void Clear(GroupContext group)
    {
        group.Dispute = null;
        group.ClearProblem(LogEvent.StateDiverged);
    }
}
