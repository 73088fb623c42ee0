using System.Threading;
using CoreEngine.Model.Certificates;

namespace CoreEngine;

/// <summary>One period during which this replica leads a group.</summary>
public sealed class Leadership
{
    internal Leadership(AuthorityCertificate election, CancellationToken lost) =>
        (Certificate, Lost) = (election, lost);

    /// <summary>The election that began this period. It is not signed, and does not show that the period lasts.
    /// </summary>
    public AuthorityCertificate Certificate { get; }

    /// <summary>The Raft term: every later leader of the group has a larger one. Send it with each write to an external
    /// system, which must reject tokens below the largest that it has seen.</summary>
    public ulong FencingToken => Certificate.Term;

    /// <summary>Cancelled when this replica steps down or loses contact with a quorum, or the group faults or begins to
    /// close. That is before the next leader's period begins.</summary>
    /// <remarks>A paused replica notices late, so only <see cref="FencingToken"/> excludes two writers.
    /// Callbacks run on the thread pool, and their exceptions are logged.</remarks>
    public CancellationToken Lost { get; }
}
