using System;
using System.Globalization;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Protocol.Crdt;
using CoreEngine.Protocol.Wire;

namespace CoreEngine.Simulation.Documents;

/// <summary>Document clients that change a few objects at any replica, wait for replication, and read at other
/// replicas.</summary>
internal sealed class DocumentLoad
{
    private const int Readers = 4;
    private const int WaitsPercent = 30;

    private readonly World _world;
    private readonly Prng _random;
    private readonly VersionVector[] _seen = new VersionVector[Readers];
    private readonly DocumentChange _change = new();
    private ulong _elements;

    internal DocumentLoad(World world)
    {
        _world = world;
        Operator = new DocumentOperator(world);
        Sequences = new SequenceLoad(world);
        _random = new Prng(unchecked((~world.Options.Seed * 3) + 1));
        NextInstant = world.Options is { Document: not null, DocumentPeriodMs: > 0 } ? world.Now : long.MaxValue;
        for (int i = 0; i < Readers; i++)
        {
            _seen[i] = new VersionVector();
        }
    }

    /// <summary>When the next client acts.</summary>
    internal long NextInstant { get; private set; }

    /// <summary>Manages the document's membership.</summary>
    internal DocumentOperator Operator { get; }

    /// <summary>The clients of the text, the list and the trees.</summary>
    internal SequenceLoad Sequences { get; }

    /// <summary>Changes that were acknowledged.</summary>
    internal long Acknowledged { get; private set; }

    /// <summary>Lower bound of the counter pair: the sum of acknowledged increments.</summary>
    internal long PairMin { get; private set; }

    /// <summary>Upper bound of the counter pair: the sum of requested increments.</summary>
    internal long PairMax { get; private set; }

    /// <summary>Stops issuing requests.</summary>
    internal void Calm() => NextInstant = long.MaxValue;

    /// <summary>Runs the clients that are due.</summary>
    internal void Turn()
    {
        if (_world.Now < NextInstant)
        {
            return;
        }

        Operator.Turn();
        Sequences.Turn();
        NextInstant = _world.Now + _random.Between(1, 2_000_000L * _world.Options.DocumentPeriodMs);
        SimulatedReplica replica = _world.Replicas[(int)_random.Between(0, _world.Replicas.Length)];
        long burst = _random.Chance(1, 4) ? _random.Between(2, 12) : 1;
        for (; burst > 0 && replica.Document is { IsOpen: true } part; burst--)
        {
            if (_random.Chance(1, 5))
            {
                Read(replica, part);
            }
            else
            {
                Change(replica, part);
            }

            replica.Wake();
        }
    }

    /// <summary>Moves a client to another replica, where it must see everything that it saw before.</summary>
    private void Read(SimulatedReplica replica, DocumentPart part)
    {
        VersionVector seen = _seen[_random.Between(0, Readers)];
        if (_random.Chance(1, 2))
        {
            seen.Join(part.State.Vector);
            return;
        }

        DocumentToken token = new(DocumentPart.Number, new VersionVector(seen)) { History = part.Replication!.History };
        _world.Monitors.Documents.Promises.Await(replica, seen, DocumentRead.AtLeast(token));
    }

    /// <summary>Changes objects whose expected value is not tracked.</summary>
    private void ChangeOther()
    {
        switch (_random.Between(0, 7))
        {
            case 0:
                ChangeFew(DocumentObjects.Banned);
                break;
            case 1:
                Write(OperationCode.Assign, DocumentObjects.Owner, default, Element());
                break;
            case 2:
                Write(OperationCode.Assign, DocumentObjects.Notes, default, Element());
                break;
            case 3:
                byte[] flag = _random.Chance(1, 2) ? DocumentObjects.Open : DocumentObjects.Closed;
                Write(_random.Chance(1, 2) ? OperationCode.Enable : OperationCode.Disable, flag, default, default);
                break;
            case 4:
                ChangeUnder(DocumentObjects.Scores);
                break;
            case 5:
                ChangeUnder(DocumentObjects.Rooms);
                break;
            default:
                Write(
                    OperationCode.Increment,
                    DocumentObjects.Stock,
                    default,
                    Amount(_random.Chance(1, 2) ? _random.Between(1, 5) : -_random.Between(1, 5)));
                break;
        }
    }

    private void Change(SimulatedReplica replica, DocumentPart part)
    {
        _ = _change.Clear();
        long amount = 0;
        DotStore store = part.State.Store;
        switch (_random.Between(0, 14))
        {
            case 0 or 1:
                amount = _random.Between(1, 10);
                Write(OperationCode.Increment, DocumentObjects.Left, default, Amount(amount));
                Write(OperationCode.Increment, DocumentObjects.Right, default, Amount(amount));
                break;
            case 2 or 3:
                Write(OperationCode.Add, DocumentObjects.Cart, DocumentObjects.Name($"item {++_elements}"), default);
                break;
            case 4:
                Write(
                    OperationCode.Remove,
                    DocumentObjects.Sold,
                    DocumentObjects.Any(store, DocumentObjects.Sold, _random.Between(0, int.MaxValue)),
                    default);
                break;
            case 5:
                Move(DocumentObjects.Any(store, DocumentObjects.Cart, _random.Between(0, int.MaxValue)));
                break;
            case >= 6 and <= 12:
                ChangeOther();
                break;
            default:
                Write(OperationCode.Increment, DocumentObjects.Visits, default, Amount(1));
                break;
        }

        if (_change.Count == 0)
        {
            return;
        }

        PairMax += amount;
        int copies = _random.Chance(WaitsPercent, 100) ? (int)_random.Between(2, _world.Options.Replicas + 1) : 1;
        _ = CommitAsync(replica, part.Document!, amount, copies);
    }

    private async Task CommitAsync(SimulatedReplica replica, Document document, long amount, int copies)
    {
        int bootId = replica.BootId;
        var before = new VersionVector(replica.Document!.State.Vector);

        // Zero and one copy alternate. More are awaited below, where the wait stays on the simulator's thread.
        DocumentReceipt receipt = await document.CommitAsync(_change, (int)(Acknowledged % 2)).ConfigureAwait(false);
        _world.Trace.Add(
            _world.Now,
            TraceKind.Answered,
            replica.Id,
            receipt.Coordinate.Dot.Value,
            ((ulong)receipt.Outcome << 8) | (ulong)receipt.Refusal.Code);
        if (receipt.Outcome != Outcome.Acknowledged || replica.BootId != bootId)
        {
            return;
        }

        Acknowledged++;
        PairMin += amount;
        _world.Monitors.Documents.Promises.Acknowledged(replica, receipt);
        _world.Monitors.Documents.Receipts.Acknowledged(replica, receipt, before, mustWrite: amount != 0);
        if (copies > 1)
        {
            _world.Monitors.Documents.Promises.Await(replica, receipt.Token, before, copies);
            replica.Wake();
        }
    }

    private void Write(OperationCode code, byte[] path, ReadOnlySpan<byte> element, ReadOnlySpan<byte> value) =>
        _change.Write(code, path, element, value);

    /// <summary>Moves an element from one set to the other.</summary>
    private void Move(byte[] element)
    {
        if (element.Length > 0)
        {
            Write(OperationCode.Remove, DocumentObjects.Cart, element, default);
            Write(OperationCode.Add, DocumentObjects.Sold, element, default);
        }
    }

    /// <summary>Adds or removes one of few elements, again and again.</summary>
    private void ChangeFew(byte[] set) =>
        Write(_random.Chance(1, 2) ? OperationCode.Add : OperationCode.Remove, set, Element(), default);

    /// <summary>Changes an object under one of few keys, or removes the key.</summary>
    private void ChangeUnder(byte[] map)
    {
        string key = string.Create(CultureInfo.InvariantCulture, $"key {_random.Between(0, 4)}");
        switch (_random.Between(0, 4))
        {
            case 0:
                Write(OperationCode.Remove, map, DocumentObjects.Name(key), default);
                break;
            case 1:
                ChangeFew(DocumentObjects.Under(map, ObjectKind.Set, key));
                break;
            default:
                byte[] counter = DocumentObjects.Under(map, ObjectKind.Counter, key);
                Write(OperationCode.Increment, counter, default, Amount(_random.Between(-3, 10)));
                break;
        }
    }

    private byte[] Element() => [(byte)('a' + _random.Between(0, 6))];

    private static byte[] Amount(long amount)
    {
        byte[] bytes = new byte[Varint.BytesMax];
        return bytes[..Varint.Write(bytes, Varint.ZigZag(amount))];
    }
}
