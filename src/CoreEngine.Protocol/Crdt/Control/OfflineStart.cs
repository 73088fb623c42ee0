namespace CoreEngine.Protocol.Crdt.Control;

/// <summary>Decides whether a replica may start to write a document that it has never written, without asking the
/// control group.</summary>
/// <remarks>
/// An actor ID serves all documents of its replica, and no cut is made without a report from each member's live actor.
/// So if a document had no cut when the ID was assigned, it has none until this replica reports, and writes to an empty
/// state contradict nothing. If the local control state is outdated, the actor was either retired or has written from
/// another copy of the directory. Both are detected on reconnection, and the changes are reapplied under a new ID.
/// </remarks>
internal static class OfflineStart
{
    /// <summary>The incarnation under which a directory asks for its first, second or later actor ID.</summary>
    internal static ulong IncarnationOf(ControlClientOptions options, int attempt) =>
        unchecked(options.Incarnation + ((ulong)attempt * 0x9E3779B97F4A7C15));

    /// <param name="vetted">An actor ID whose reports are known to come from this process; 0 if there is none.</param>
    /// <returns>The actor ID to write under; 0 if the control group must be asked.</returns>
    internal static ushort ActorOf(
        ControlState control, DocumentState state, ControlClientOptions options, ulong vetted)
    {
        ushort actor = control.Actors.LiveOf(options.Replica);
        if (actor == 0 || options.WasDiscarded || state.Vector[actor] != 0 || state.Ends.ContainsKey(actor)
            || !IsOwn(control.Actors, actor, options))
        {
            return 0;
        }

        bool isUnwritten = control.Find(options.Document) is { } document
            ? document.Name == options.Name && document.Cut.Vector.Length == 0
                && (actor == vetted || document.ReportOf(actor) is null)
            : options.IsReserved && control.Documents < ControlState.DocumentsMax;
        return isUnwritten ? actor : default;
    }

    /// <summary>A reformatted replica can learn of its predecessor's actor before it has one of its own.</summary>
    private static bool IsOwn(ControlActors actors, ushort actor, ControlClientOptions options)
    {
        bool isOwn = false;
        for (int attempt = 0; attempt < actor && !isOwn; attempt++)
        {
            isOwn = actors[actor].Incarnation == IncarnationOf(options, attempt);
        }

        return isOwn;
    }
}
