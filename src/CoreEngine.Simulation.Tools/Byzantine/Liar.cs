using System;
using System.Collections.Generic;
using System.Linq;
using System.Numerics;
using CoreEngine.Model;
using CoreEngine.Model.Signing;
using CoreEngine.Protocol;
using CoreEngine.Protocol.HotStuff;

namespace CoreEngine.Simulation.Byzantine;

/// <summary>What a faulty replica does for a while.</summary>
internal enum Lie
{
    /// <summary>Follows the protocol, so that it stays current and gets to lead.</summary>
    None,

    /// <summary>Sends nothing to its victims.</summary>
    Silence,

    /// <summary>Withholds one type of message from its victims.</summary>
    Withhold,

    Delay,

    /// <summary>Changes bytes, lengths and header fields without signing again.</summary>
    Mutate,

    /// <summary>Signs other views, heights and block IDs.</summary>
    FalseStatement,

    /// <summary>Proposes other blocks to its victims: some valid, some with forged or repeated batches.</summary>
    Equivocate,

    /// <summary>Votes for every proposal at once.</summary>
    VoteForAll,

    /// <summary>Resends old frames, including those of other replicas.</summary>
    Replay,

    Flood,

    /// <summary>Signs arbitrary commands, session controls and checkpoint entries.</summary>
    HostileBatch,
}

/// <summary>Drives one faulty process through random Byzantine behaviors.</summary>
internal sealed class Liar(ByzantineWorld world, ByzantineReplica replica, Prng random)
{
    private const int SamplesPerType = 8;

    private readonly Forger _forger = new(replica);
    private readonly FrameMutator _mutator = new(random);

    /// <summary>Kept by type, so that rare messages are replayed as often as common ones.</summary>
    private readonly SortedList<MessageType, List<Frame>> _samples = [];
    private byte[]? _oldBatch;
    private Lie _lie;
    private ulong _victims;
    private MessageType _withheld;

    internal void Start()
    {
        (replica.Outgoing, replica.Incoming) = (Alter, Receive);
        ChooseLie();

        // Some liars never change, so that progress cannot depend on their turning honest.
        world.Repeat(random, random.Pick([300, 1000, 1000, 1_000_000]) * ByzantineWorld.Millisecond, ChooseLie);
        world.Repeat(random, 30 * ByzantineWorld.Millisecond, Inject);
    }

    private void ChooseLie()
    {
        _lie = random.Chance(1, 5) ? Lie.None : random.Pick<Lie>();
        _victims = random.Chance(1, 3) ? ulong.MaxValue : random.Next();
        _withheld = _samples.Count > 0 ? Sample().Type : MessageType.HotStuffProposal;
        world.Count($"lie {_lie}");
        world.Trace.Say(world.Now, replica.Address, $"lie {_lie} to {_victims & 0xFE:b8}, withholding {_withheld}");
    }

    private void Receive(Frame frame)
    {
        Remember(frame);

        // A false answer matters most beside the lies that keep its reader behind.
        if (_lie != Lie.None && frame.Type == MessageType.HotStuffReadQuery
            && _forger.AnswerRead(frame, random.Chance(3, 4) ? 0 : random.EdgeValue()) is { } answer)
        {
            world.Count("false read answers");
            replica.Endpoint.Send(answer);
        }

        if (_lie == Lie.VoteForAll && frame.Type == MessageType.HotStuffProposal
            && Forger.StatementOf(frame) is { } proposal)
        {
            byte[] vote = _forger.Sign(SignatureDomain.Vote, proposal);
            replica.Endpoint.Send(_forger.Create(MessageType.HotStuffVote, frame.Header.From, vote));
        }
    }

    private Frame? Alter(Frame frame)
    {
        Remember(frame);
        return ((_victims >> (int)frame.Header.To) & 1) == 0 ? frame : _lie switch
        {
            Lie.Silence => null,
            Lie.Withhold when frame.Type == _withheld => null,
            Lie.Delay => Delay(frame),
            Lie.Mutate when random.Chance(1, 2) => _mutator.Mutate(frame),
            Lie.FalseStatement when Forger.StatementOf(frame) is { } statement =>
                Precede(frame, _forger.WithStatement(frame, _mutator.Mutate(statement))),
            Lie.Equivocate => Precede(frame, _forger.WithBlock(frame, EditBatches, random.Pick([0, 1, 1L << 40]))),
            _ => frame,
        };
    }

    /// <summary>Sometimes sends the true frame too, which gives the victim evidence.</summary>
    private Frame Precede(Frame truth, Frame lie)
    {
        if (truth != lie && random.Chance(1, 2))
        {
            replica.Endpoint.Send(truth, isLie: false);
        }

        return lie;
    }

    private Frame? Delay(Frame frame)
    {
        world.After(random.Between(0, 400 * ByzantineWorld.Millisecond), () => replica.Endpoint.Send(frame));
        return null;
    }

    private void EditBatches(List<byte[]> batches)
    {
        _oldBatch ??= batches.FirstOrDefault();
        switch (random.Below(5))
        {
            case 0:
                batches.Clear();
                break;
            case 1:
                batches.Reverse();
                break;
            case 2 when _oldBatch is not null:
                batches.Add(_oldBatch);
                break;
            case 3:
                // No client proposes this value, so the history monitor reports it if it commits.
                byte[] body = Forger.BatchBody(default, Forger.Words(HistoryMonitor.FaultyValues - 1));
                batches.Add(_forger.SignBatch(random.Pick(world.Honest).Id, FirstSequence(), body));
                break;
            default:
                batches.Add(_forger.SignBatch(replica.Id, FirstSequence(), _mutator.CreateBatchBody()));
                break;
        }
    }

    private void Inject()
    {
        if (!replica.IsHealthy || _samples.Count == 0)
        {
            return;
        }

        uint victim = random.Pick(world.Honest).Id;
        switch (_lie)
        {
            case Lie.Replay:
                replica.Endpoint.Send(Sample().To(victim));
                break;
            case Lie.Mutate:
                Array.ForEach(world.Ids, id => replica.Endpoint.Send(_mutator.Mutate(Sample().To(id))));
                break;
            case Lie.Flood when random.Chance(1, 8):
                Flood(Sample().To(victim));
                break;
            case Lie.HostileBatch when random.Chance(1, 8):
                byte[] batch = _forger.SignBatch(replica.Id, FirstSequence(), _mutator.CreateBatchBody());
                replica.Endpoint.Send(_forger.Create(MessageType.HotStuffBatch, victim, batch));
                break;
            case Lie.HostileBatch:
                _ = _forger.TrySubmit(_mutator.CreateBatchBody());
                break;
        }
    }

    private void Flood(Frame frame)
    {
        frame = random.Chance(1, 2) ? _mutator.Mutate(frame) : frame;
        for (int i = 0; i < 300 && i * frame.Body.Length < 1 << 20; i++)
        {
            replica.Endpoint.Send(frame);
        }
    }

    /// <summary>The first sequence of some boot, which may follow any batch of an earlier boot.</summary>
    private ulong FirstSequence() => ((ulong)random.Pick([1, 1, 1, 2, 3, 20]) << BatchHeader.CounterBits) + 1;

    private Frame Sample() => random.Pick(_samples.GetValueAtIndex(random.Below(_samples.Count)));

    private void Remember(Frame frame)
    {
        if (!_samples.TryGetValue(frame.Type, out List<Frame>? samples))
        {
            _samples.Add(frame.Type, samples = [.. Enumerable.Repeat(frame, SamplesPerType)]);
        }

        // Each slot is replaced half as often as the one before it, so both fresh and old frames are kept.
        samples[BitOperations.TrailingZeroCount(random.Next()) % SamplesPerType] = frame;
    }
}
