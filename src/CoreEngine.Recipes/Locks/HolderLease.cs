using System;

namespace CoreEngine.Recipes.Locks;

/// <summary>How long a client may rely on its session, by its own monotonic clock.</summary>
/// <remarks>A renewal is sent before any replica sees it, and a replica waits a whole lease after seeing it. Counting
/// from the send, the client gives up a quarter of the lease early: a twentieth covers different clock rates, and the
/// rest lets the holder stop.</remarks>
/// <param name="duration">The lease.</param>
/// <param name="openedAt">A time before the Open command was sent.</param>
internal sealed class HolderLease(TimeSpan duration, TimeSpan openedAt)
{
    private TimeSpan _confirmedSend = openedAt;

    internal TimeSpan RenewalInterval => duration / 5;

    /// <summary>When the holder must be told that its locks are lost.</summary>
    internal TimeSpan LostAt => _confirmedSend + (duration * 0.75);

    /// <summary>When a holder that has not stopped by itself must be stopped by force.</summary>
    internal TimeSpan StopAt => _confirmedSend + (duration * 0.85);

    /// <summary>Records a committed renewal. Replies can arrive in any order.</summary>
    /// <param name="sentAt">A time before that renewal was sent.</param>
    internal void Confirm(TimeSpan sentAt) => _confirmedSend = sentAt > _confirmedSend ? sentAt : _confirmedSend;
}
