// Goal: the bank demo passes on the real store, and its checks fail on a store that is wrong.
// Method: the demo itself; and its record, fed by a model of a store with one defect at a time.
using System;
using System.IO;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.Cluster;
using CoreEngine.Cli.Demo.Bank;
using CoreEngine.Simulation.Histories;
using Xunit;
using static CoreEngine.Cli.Tests.Admin.AdminCalls;

namespace CoreEngine.Cli.Tests.Demo;

public sealed class BankDemoTests
{
    private const string Total = "every snapshot conserves the total";
    private const string Resolved = "every unknown outcome was resolved by its ID";
    private const string Balances = "the final balances match the committed transfers";
    private const string Serializable = "the history is serializable";

    [Fact]
    [Trait("Category", "Long")]
    public async Task The_demo_passes_and_the_check_command_accepts_its_history()
    {
        using var scratch = new ScratchDirectory(AppContext.BaseDirectory);
        string history = scratch.Sub("bank.jsonl");
        ChildResult demo = await RunToolAsync(
            "demo", "--bank", "--seconds", "5", "--history", history, "--keep", scratch.Sub("demo"));

        string[] lines = demo.RequireSuccess().Split('\n');
        Assert.Equal(4, lines.Count(static line => line.StartsWith("PASS", StringComparison.Ordinal)));
        Assert.Equal(ExitCode.Ok, await LabProgram.Main(["check", history]));
    }

    [Theory]
    [InlineData("none")]
    [InlineData("lost update", Balances, Serializable)]
    [InlineData("write skew", Serializable)]
    [InlineData("half applied", Total, Balances, Serializable)]
    [InlineData("wrongly resolved", Balances, Serializable)]
    [InlineData("unresolved", Resolved)]
    public async Task Each_defect_fails_its_checks_at_any_position_in_a_page(string defect, params string[] expected)
    {
        using var directory = new ScratchDirectory();
        for (int earlier = 1; earlier <= 33; earlier++)
        {
            Assert.Equal(expected, Simulate(defect, earlier).Write(TextWriter.Null));
        }

        await using (FileStream file = File.Create(directory.Sub("history.jsonl")))
        {
            TransactionFile.Write(file, Simulate(defect, 20).Events);
        }

        Assert.Equal(
            expected.Contains(Serializable) ? ExitCode.Fault : ExitCode.Ok,
            await LabProgram.Main(["check", directory.Sub("history.jsonl")]));
        Assert.Equal(ExitCode.BadInput, await LabProgram.Main(["check", directory.Sub("history.jsonl"), "--edn", "x"]));
    }

    private static BankReport Simulate(string defect, int earlier)
    {
        var record = new BankRecord();
        long number = 0;
        Account[] store =
            [.. Enumerable.Range(0, Account.Count).Select(i => new Account(Account.KeyOf(i), 1000, 0, []))];
        for (int i = 0; i < earlier; i++)
        {
            Commit(Read(0, 1), applied: 2);
            Commit(Read(2, 3), applied: 2);
        }

        Transfer first = Read(0, 1, 2);
        Transfer? concurrent = defect switch
        {
            "lost update" => Read(0, 1),
            "write skew" => Read(2, 3, 0),
            _ => null,
        };
        Commit(first, defect == "half applied" ? 1 : 2, isReported: defect != "wrongly resolved");
        Commit(concurrent ?? Read(2, 3), applied: 2);
        if (defect == "unresolved")
        {
            _ = record.Begin(Read(4, 5));
            record.MarkUnknown();
        }

        record.Audit(store);
        return new BankReport(record.Counts, record.Explains(store), record.Events);

        Transfer Read(params int[] accounts) => new(++number, 1, [.. accounts.Select(index => store[index])]);

        void Commit(Transfer transfer, int applied, bool isReported = true)
        {
            record.End(record.Begin(transfer), transfer, isReported, wasUnknown: false);
            foreach (Account account in transfer.Written.Take(applied))
            {
                store[Array.FindIndex(store, old => old.Key == account.Key)] =
                    Account.Parse(account.Key, account.Format());
            }
        }
    }
}
