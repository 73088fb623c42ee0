// Goal: what the control group calls stable everybody has, and what it calls closed nobody will ever meet an event
// again that does not know it; whatever is late, lost, restarted or removed. Method: replicas that write, exchange
// and forget at random, against the real state; every event that anybody takes is held against what was called closed
// before.
using System;
using System.Collections.Generic;
using System.Linq;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt.Control;
using Xunit;

namespace CoreEngine.Protocol.Tests.Crdt;

public sealed class StabilityModelTests
{
    private const uint Document = 1;
    private const int ReplicasMax = 6;
    private const int NewsBytesMax = 24;

    private readonly Dictionary<ModelEvent, ulong[]> _events = [];
    private readonly List<ModelReplica> _replicas = [];
    private readonly List<byte[]> _underWay = [];
    private ControlState _state = new();
    private Prng _chance = new(1);
    private int _restored;
    private int _closed;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void Closed_events_meet_none_that_does_not_know_them(ulong block)
    {
        int closed = 0;
        for (ulong seed = block * 1000; seed < (block * 1000) + 60; seed++)
        {
            var run = new StabilityModelTests { _chance = new Prng(seed) };
            run.Begin();
            for (int step = 0; step < 3_000; step++)
            {
                run.Step();
            }

            run.Settle(seed);
            closed += run._closed;
        }

        Assert.True(closed > 300, $"only {closed} times something was closed: nothing was tried");
    }

    private void Begin()
    {
        _replicas.AddRange([new ModelReplica(1), new ModelReplica(2), new ModelReplica(3)]);
        _ = Apply(ControlCommand.Document(Document, "model"u8));
        ChangeMembers();
    }

    private void Step()
    {
        ModelReplica one = _replicas[(int)_chance.Between(0, _replicas.Count)];
        switch (_chance.Between(0, 1000))
        {
            case < 200:
                Write(one);
                break;
            case < 500:
                Exchange(one, _replicas[(int)_chance.Between(0, _replicas.Count)]);
                break;
            case < 650:
                Learn(one);
                break;
            case < 800:
                Report(one);
                break;
            case < 980:
                Deliver();
                break;
            case < 992:
                Order(one);
                break;
            case < 996:
                Restore();
                break;
            default:
                Upset(one, _chance.Between(0, 3));
                break;
        }
    }

    /// <summary>Somebody loses its state, leaves or comes.</summary>
    private void Upset(ModelReplica one, long what)
    {
        // What all had can be given back, unless all lose it at the same time: then it is lost for good.
        ulong[] stable = _state.Find(Document)!.Cut.Vector;
        bool isHeld = _replicas.Exists(
            other => other != one && IsMember(other) && Vectors.Covers(other.Applied, stable));
        if (what == 0 && isHeld)
        {
            one.Forget();
        }
        else if (what == 1 && isHeld && IsMember(one) && _state.Members.Length > 2)
        {
            ChangeMembers(without: one.Number);
        }
        else if (_replicas.Count < ReplicasMax)
        {
            _replicas.Add(new ModelReplica((uint)_replicas.Count + 1));
            ChangeMembers(with: (uint)_replicas.Count);
        }
    }

    /// <summary>A change worked out on what the replica has: refused when something came in between.</summary>
    private void Order(ModelReplica one)
    {
        if (one.MayWrite)
        {
            ulong[] known = one.Applied.AsSpan().TrimEnd(0UL).ToArray();
            _ = Apply(ControlCommand.Strict(Document, ControlStateTests.ChangeOn(known)));
        }
    }

    private void Write(ModelReplica one)
    {
        if (!one.MayWrite)
        {
            return;
        }

        var made = new ModelEvent(one.Actor, one.Applied[one.Actor] + 1);
        _events.Add(made, one.Applied.AsSpan().TrimEnd(0UL).ToArray());
        Take(one, made);
    }

    /// <summary>The target takes what it may of the source's events: none, some or all.</summary>
    private void Exchange(ModelReplica source, ModelReplica target)
    {
        int actors = _state.Actors.Count + 1;
        int first = (int)_chance.Between(0, actors);
        for (long left = _chance.Between(1, 4 * actors); left > 0; left--)
        {
            _ = Exchange(source, target, (ushort)((first + left) % actors));
        }
    }

    private bool Exchange(ModelReplica source, ModelReplica target, ushort actor)
    {
        var next = new ModelEvent(actor, target.Applied[actor] + 1);
        bool isTold = actor == 0 && target.Ordered.Contains(next.Sequence);
        bool isThere = isTold || next.Sequence <= source.Applied[actor];
        bool mayTake = isThere && target.MayTake(next, _events[next]);
        if (mayTake)
        {
            Take(target, next);
        }

        return mayTake;
    }

    /// <summary>The members tell each other everything that may be taken.</summary>
    private void ExchangeAll(ModelReplica[] members)
    {
        bool any = true;
        while (any)
        {
            any = false;
            foreach (ModelReplica source in members)
            {
                foreach (ModelReplica target in members)
                {
                    for (int actor = 0; actor <= _state.Actors.Count; actor++)
                    {
                        any |= Exchange(source, target, (ushort)actor);
                    }
                }
            }
        }
    }

    private void Take(ModelReplica target, ModelEvent next)
    {
        StableCut cut = _state.Find(Document)!.Cut;
        bool isCaughtUp = IsMember(target) && Vectors.Covers(target.Applied, cut.Vector);
        Assert.True(
            !isCaughtUp || Vectors.Covers(_events[next], cut.Closed),
            $"{target} takes {next} after [{string.Join(' ', _events[next])}], "
            + $"closed [{string.Join(' ', cut.Closed)}]");
        target.Take(next);
    }

    /// <summary>Takes in news, and asks for a number when it has none.</summary>
    private void Learn(ModelReplica one)
    {
        ControlDocument document = _state.Find(Document)!;
        if (ControlUpdates.Since(document, one.Seen, _state.Index, NewsBytesMax, one.AssignedAt) is { } news)
        {
            foreach ((ModelEvent ordered, ulong[] depends) in one.Consume(news))
            {
                _ = _events.TryAdd(ordered, depends);
                Assert.Equal(_events[ordered], depends);
            }

            Assert.False(IsMember(one) && one.IsBeyondFinal, $"{one} has what nobody else may take");
            while (Exchange(one, one, 0))
            {
                continue;
            }
        }

        if (one.Actor == 0)
        {
            ControlReply given = Apply(ControlCommand.Assign(one.Number, one.Incarnation));
            if (given.Verdict == ControlVerdict.Fenced)
            {
                one.Renew();
            }
            else if (given.Verdict == ControlVerdict.Done)
            {
                one.Actor = (ushort)given.Value;
                one.AssignedAt = _state.Index;
            }
        }
    }

    private void Report(ModelReplica one)
    {
        if (one.Actor != 0)
        {
            _underWay.Add(ControlCommand.Report(one.Report(Document)));
        }
    }

    /// <summary>Any of the reports under way arrives: late, out of order, from who has forgotten it.</summary>
    private void Deliver()
    {
        if (_underWay.Count > 0)
        {
            int place = (int)_chance.Between(0, _underWay.Count);
            _ = Apply(_underWay[place]);
            _underWay.RemoveAt(place);
        }
    }

    /// <summary>The machine goes on from a snapshot.</summary>
    private void Restore()
    {
        byte[] bytes = ControlStateTests.Bytes(_state);
        Assert.True(ControlState.TryRead(bytes, out ControlState read));
        Assert.Equal(bytes, ControlStateTests.Bytes(read));
        _state = read;
        _restored++;
    }

    private ControlReply Apply(byte[] command)
    {
        StableCut before = _state.Find(Document)?.Cut ?? StableCut.None;
        ControlReply reply = _state.Apply(_state.Index + 1, command);
        StableCut cut = _state.Find(Document)!.Cut;
        if (cut.Number == before.Number)
        {
            return reply;
        }

        Assert.Equal(before.Number + 1, cut.Number);
        Assert.True(Vectors.Covers(cut.Vector, before.Vector) && Vectors.Covers(cut.Closed, before.Closed));
        _closed += Vectors.Covers(before.Closed, cut.Closed) ? 0 : 1;
        return reply;
    }

    private void ChangeMembers(uint with = 0, uint without = 0)
    {
        uint[] now = [.. _state.Members.ToArray().Select(static member => member.Replica)];
        IEnumerable<uint> next = with == 0 && without == 0
            ? _replicas.Select(static one => one.Number)
            : now.Append(with).Where(one => one != without && one != 0);
        ControlMember[] members = [.. next.Order().Select(static one => new ControlMember(one, 1))];
        Assert.Equal(ControlVerdict.Done, Apply(ControlCommand.Members(_state.Epoch + 1, members)).Verdict);
    }

    private bool IsMember(ModelReplica one) =>
        _state.Members.ToArray().Any(member => member.Replica == one.Number);

    /// <summary>Nobody writes any more: everything that some member has becomes stable, and closed.</summary>
    private void Settle(ulong seed)
    {
        ModelReplica[] members = [.. _replicas.Where(IsMember)];
        for (int round = 0; round < 40; round++)
        {
            ExchangeAll(members);
            foreach (ModelReplica one in members)
            {
                ulong seen;
                do
                {
                    seen = one.Seen;
                    Learn(one);
                }
                while (one.Seen != seen);
                Report(one);
                while (_underWay.Count > 0)
                {
                    Deliver();
                }
            }
        }

        StableCut cut = _state.Find(Document)!.Cut;
        foreach (ModelReplica one in members)
        {
            bool isEqual = one.Applied.AsSpan(1).TrimEnd(0UL).SequenceEqual(cut.Vector.AsSpan(1));
            Assert.True(isEqual, $"seed {seed}: {one} is not at the cut [{string.Join(' ', cut.Vector)}]; "
                + $"{string.Join("; ", (object[])members)}; {string.Join(' ', _state.Find(Document)!.Fences)}");
        }

        Assert.True(
            cut.Vector.AsSpan(1).SequenceEqual(cut.Closed.AsSpan(1)),
            $"seed {seed}: of [{string.Join(' ', cut.Vector)}] only [{string.Join(' ', cut.Closed)}] is closed; "
            + $"{string.Join(' ', _state.Find(Document)!.Fences)}");
        Assert.Empty(_state.Find(Document)!.Strict.Kept);
        Assert.True(_restored > 0);
    }
}
