using System;
using System.Collections.Generic;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Releases;
using CoreEngine.Simulation.Byzantine;

namespace CoreEngine.Simulation.Tests.Releases;

/// <summary>Proposes orders, retries and garbage, reads the state, and polls for the results.</summary>
/// <remarks>Calls that wait for a closed gate continue on the thread pool, so none is made before it opens.</remarks>
[SuppressMessage("Reliability", "CA2012", Justification = "a continuation could run on another thread")]
internal sealed class Clients(IPlatform platform, ReleaseHistory history, ReleasePlan plan, Prng random)
{
    private static readonly string[] Garbage =
        ["", "null", "[1]", "{\"$type\":\"Deposit\",\"Id\":", "{\"$type\":\"loan\",\"Id\":1}", "\u0001\u0002"];

    private readonly List<(Node Node, Group Group, Func<bool> Poll)> _calls = [];
    private readonly List<Order> _keyed = [];

    internal bool IsIdle => _calls.Count == 0;

    internal bool IsWaitingAt(Node node) => _calls.Exists(call => call.Node == node);

    /// <summary>Takes the results, and drops the calls whose process has ended.</summary>
    internal void Poll() =>
        _calls.RemoveAll(call => call.Poll() || call.Group != call.Node.Group || !platform.IsRunning(call.Node.Id));

    internal void CallAtRandom(Node node)
    {
        int choice = random.Below(20);
        if (!node.IsUp)
        {
            return;
        }

        if (choice < 7 || !GroupReleases.Of(node.Runtime)!.Gate.IsOpen)
        {
            Query(node, isLinearizable: choice < 3 && !GroupReleases.Of(node.Runtime)!.MayRaiseVersion);
        }
        else if (choice < 8)
        {
            ProposeGarbage(node);
        }
        else if (choice < 12 && _keyed.Count > 0)
        {
            Order order = _keyed[^(1 + random.Below(int.Min(_keyed.Count, random.Pick([3, 30, 300]))))];
            Propose(node, order, hasKey: true);
        }
        else
        {
            ProposeNew(node);
        }
    }

    internal void Propose(Node node, Order order, bool hasKey, Action<Answer>? then = null)
    {
        if (order.Features > node.Release.Features)
        {
            return;
        }

        history.Proposed(order);
        IdempotencyKey? key = hasKey ? new(0, (ulong)order.Id, TimeSpan.FromDays(1)) : null;
        Func<Answer?> poll = node.Bank.Propose(node.Group, order, key);
        Watch(node, () =>
        {
            if (poll() is not { } answer)
            {
                return false;
            }

            history.Answered(order, answer);
            CheckAnswer(node, order, answer);
            then?.Invoke(answer);
            return true;
        });
    }

    internal void Query(Node node, bool isLinearizable, Action? granted = null)
    {
        (ulong floor, string name) = (isLinearizable ? history.Acknowledged : 0, node.ToString());
        ValueTask<QueryResult<Books>> call = node.Group.As<IBank>()
            .QueryAsync(static bank => bank.Inspect(), isLinearizable ? Read.Linearizable : Read.Local);
        Watch(node, () =>
        {
            if (!call.IsCompleted)
            {
                return false;
            }

            QueryResult<Books> read = call.Result;
            ReadResult point = read.Point;
            history.Check(
                point.IsGranted || !plan.IsFaultless, $"needless refusal: a read at {name}: {point.Refusal}");
            history.Count(point.IsGranted ? "read" : $"{point.Refusal.Code}");
            if (point.IsGranted)
            {
                history.Check(point.Index >= floor, $"stale read: {name} served index {point.Index} after {floor}");
                history.Served(name, point.Index, read.Value!);
                granted?.Invoke();
            }

            return true;
        });
    }

    private void ProposeNew(Node node)
    {
        var order = new Order(0, OrderKind.Deposit, random.Below(BankModel.Accounts), random.Between(1, 100));
        bool usesFeature = random.Chance(plan.FeaturePercent, 100);
        order = history.Add((usesFeature ? 1 + random.Below(node.Release.Features) : 1) switch
        {
            3 => order with { Kind = OrderKind.Transfer, To = random.Below(BankModel.Accounts) },
            2 => order with { Bonus = random.Between(1, 10) },
            _ => random.Chance(1, 2) ? order : order with { Kind = OrderKind.Withdraw, Amount = 2 * order.Amount },
        });
        bool hasKey = random.Chance(1, 2);
        if (hasKey)
        {
            _keyed.Add(order);
        }

        Propose(node, order, hasKey);
    }

    private void ProposeGarbage(Node node)
    {
        byte[] reply = new byte[256];
        ValueTask<Receipt> call =
            node.Group.ProposeAsync(Encoding.UTF8.GetBytes(random.Pick(Garbage)), Durability.QuorumDurable, reply);
        Watch(node, () =>
        {
            bool isCompleted = call.IsCompleted;
            if (isCompleted && call.Result is { Outcome: Outcome.Committed } receipt)
            {
                history.Count("garbage rejected");
                history.Check(reply[0] == (byte)CommandStatus.Rejected, $"validity: garbage got {receipt}");
            }

            return isCompleted;
        });
    }

    private void CheckAnswer(Node node, Order order, Answer answer)
    {
        RefusalCode code = answer.Receipt.Refusal.Code;
        history.Count(answer.Receipt.IsRepeat ? "repeat" : code == RefusalCode.None ? $"{answer.Status}" : $"{code}");
        bool isExpected = code switch
        {
            RefusalCode.NotDeployed => order.Features > 1,
            RefusalCode.ReplicaPaused => !plan.IsCompatible,
            RefusalCode.RepeatDiffers or RefusalCode.NotSerializable or RefusalCode.InvalidCommand => false,
            _ => answer.Receipt.Outcome == Outcome.Committed || !plan.IsFaultless,
        };
        history.Check(isExpected, $"needless refusal: {order} at {node}: {answer.Status}, {answer.Error}");
    }

    private void Watch(Node node, Func<bool> poll)
    {
        _calls.Add((node, node.Group, poll));
        platform.Wake(node.Id);
    }
}
