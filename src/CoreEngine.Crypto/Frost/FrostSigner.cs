using System;
using System.Buffers.Binary;
using System.Collections.Generic;
using CoreEngine.Model;
using CoreEngine.Model.Signing;

namespace CoreEngine.Crypto.Frost;

/// <summary>Routes signing messages to the coordinator and participants of the newest approved heights.</summary>
internal sealed class FrostSigner(FrostShare share, IThresholdHost host) : IThresholdSigner
{
    internal const int HeaderBytes = 1 + sizeof(ulong);

    private const int HeightsMax = 4;

    private readonly FrostShare _share = share;
    private readonly IThresholdHost _host = host;
    private readonly Ed25519Verifier _verifier = new Ed25519Verifier(share.GroupPoint.ToArray());
    private readonly SortedList<ulong, Approval> _approvals = [];

    /// <summary>Messages to this replica itself. Empty between calls.</summary>
    private readonly Queue<byte[]> _loopback = [];

    /// <summary>Each member's last invitation or signature for a height that was not approved yet.</summary>
    private readonly byte[]?[] _early = new byte[share.Replicas.Count][];

    public bool Approve(ulong height, ReadOnlySpan<byte> message)
    {
        if (_approvals.TryGetValue(height, out Approval? approval))
        {
            return message.SequenceEqual(approval.Message);
        }

        _approvals.Add(height, new Approval(height, message.ToArray(), new Participant[_early.Length]));
        if (_approvals.Count > HeightsMax)
        {
            _approvals.RemoveAt(0);
        }

        for (int member = 0; member < _early.Length; member++)
        {
            if (_early[member] is { } early)
            {
                _early[member] = null;
                Dispatch(member, early);
            }
        }

        return _approvals.ContainsKey(height);
    }

    public void Coordinate(ulong height)
    {
        if (_approvals.TryGetValue(height, out Approval? approval) && approval.Signature is null)
        {
            approval.Coordinator ??=
                new Coordinator(_share, approval.Message, _host, (to, kind, body) => Send(to, kind, height, body));
            approval.Coordinator.Poll();
            DrainLoopback();
        }
    }

    public bool Receive(uint from, ReadOnlySpan<byte> message)
    {
        int member = _share.IndexOf(from);
        bool isValid = member >= 0 && member != _share.Index && IsWellFormed(message) && Dispatch(member, message);
        DrainLoopback();
        return isValid;
    }

    private static bool IsWellFormed(ReadOnlySpan<byte> message) => !message.IsEmpty && (FrostMessage)message[0] switch
    {
        FrostMessage.Invite => message.Length == HeaderBytes,
        FrostMessage.Signature => message.Length == HeaderBytes + Signature.Bytes,
        FrostMessage.Reply or FrostMessage.Request => message.Length >= HeaderBytes + Commitment.Bytes,
        _ => false,
    };

    private void DrainLoopback()
    {
        while (_loopback.TryDequeue(out byte[]? message))
        {
            Dispatch(_share.Index, message);
        }
    }

    private bool Dispatch(int from, ReadOnlySpan<byte> message)
    {
        var kind = (FrostMessage)message[0];
        if (_approvals.TryGetValue(BinaryPrimitives.ReadUInt64LittleEndian(message[1..]), out Approval? approval))
        {
            ReadOnlySpan<byte> body = message[HeaderBytes..];
            return kind switch
            {
                FrostMessage.Reply => OnReply(approval, from, body),
                FrostMessage.Signature => approval.Signature is not null || Finish(approval, from, body),
                _ => OnRequest(approval, from, body),
            };
        }

        if (kind is FrostMessage.Invite or FrostMessage.Signature)
        {
            _early[from] = message.ToArray();
        }

        return true;
    }

    /// <param name="request">Empty for an invitation.</param>
    private bool OnRequest(Approval approval, int from, ReadOnlySpan<byte> request)
    {
        if (approval.Signature is { } signature)
        {
            Send(from, FrostMessage.Signature, approval.Height, signature);
            return true;
        }

        Participant participant = approval.Participants[from] ??= new Participant(_share, approval.Message);
        if (!request.IsEmpty && !participant.Receive(request))
        {
            return false;
        }

        Send(from, FrostMessage.Reply, approval.Height, participant.Reply);
        return true;
    }

    private bool OnReply(Approval approval, int from, ReadOnlySpan<byte> reply)
    {
        bool isValid = approval.Coordinator?.Receive(from, reply) ?? true;
        if (approval.Coordinator?.Signature is { } signature)
        {
            bool isVerified = Finish(approval, _share.Index, signature);
            Invariant.Holds(isVerified);
            for (int member = 0; member < _early.Length; member++)
            {
                Send(member, FrostMessage.Signature, approval.Height, signature);
            }
        }

        return isValid;
    }

    private bool Finish(Approval approval, int from, ReadOnlySpan<byte> signature)
    {
        ulong sender = 1UL << from;
        if ((approval.Forgers & sender) != 0 || !_verifier.Verify(approval.Message, signature))
        {
            approval.Forgers |= sender;
            return false;
        }

        approval.Signature = signature.ToArray();
        approval.Coordinator = null;
        Array.Clear(approval.Participants);
        _host.Signed(approval.Height, signature);
        return true;
    }

    private void Send(int to, FrostMessage kind, ulong height, byte[] body)
    {
        byte[] message = new byte[HeaderBytes + body.Length];
        message[0] = (byte)kind;
        BinaryPrimitives.WriteUInt64LittleEndian(message.AsSpan(1), height);
        body.CopyTo(message, HeaderBytes);
        if (to == _share.Index)
        {
            _loopback.Enqueue(message);
        }
        else
        {
            _host.Send(_share.Replicas[to], message);
        }
    }

    /// <param name="Participants">Indexed by coordinator.</param>
    private sealed record Approval(ulong Height, byte[] Message, Participant?[] Participants)
    {
        internal Coordinator? Coordinator { get; set; }

        internal byte[]? Signature { get; set; }

        /// <summary>A bitmap of the members that sent an invalid signature. Each costs one verification.</summary>
        internal ulong Forgers { get; set; }
    }
}
