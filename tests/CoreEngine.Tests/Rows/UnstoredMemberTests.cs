// Goal: a [NotStored] member of an immutable record never passes from one call to another.
// Method: a real engine in memory, on virtual time.
using System.Collections.Generic;
using System.Collections.Immutable;
using System.Text;
using System.Threading.Tasks;
using Xunit;

namespace CoreEngine.Tests.Rows;

public sealed partial class UnstoredMemberTests
{
    [SimulatedFact]
    public async Task A_reader_gets_nothing_that_another_passed_in_an_unstored_member()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Mail(), replicas: 1);
        IGroup<Mail> mail = cluster[1].As<Mail>();
        Ask ann = new("news") { User = "ann" }, bob = new("news") { User = "bob" };
        await using IAsyncEnumerator<string> first = mail.WatchGreetAsync(ann).GetAsyncEnumerator();
        await using IAsyncEnumerator<string> second = mail.WatchGreetAsync(bob).GetAsyncEnumerator();

        Assert.True(await first.MoveNextAsync() && await second.MoveNextAsync());
        Assert.Equal(("news for ", "news for "), (first.Current, second.Current));
        Assert.Null((await mail.EchoAsync([ann])).Value[0].User);
    }

    [SimulatedFact]
    public async Task Calls_do_not_share_an_unstored_member_of_a_field()
    {
        await using RowCluster cluster = await RowCluster.StartAsync(static () => new Mail(), replicas: 1);
        IGroup<Mail> mail = cluster[1].As<Mail>();

        Assert.Equal(CommandStatus.Rejected, (await mail.SendAsync("x", rejects: true)).Status);
        Assert.Equal("Dear a", (await mail.SendAsync("a", rejects: false)).Reply);
        Assert.Equal("Dear b", (await mail.PreviewAsync("b")).Value);
        Assert.Equal("Dear c", (await mail.SendAsync("c", rejects: false)).Reply);
    }

    internal sealed record Ask(string Topic)
    {
        [NotStored]
        public string? User { get; init; }
    }

    internal sealed record Template(string Prefix)
    {
        [NotStored]
        private StringBuilder? _text;

        internal string Append(string name) => (_text ??= new(Prefix)).Append(name).ToString();
    }

    [Replicated]
    internal sealed partial class Mail
    {
        private readonly Template _template = new("Dear ");

        [Command]
        public string Send(string name, bool rejects) =>
            _template.Append(name) is var text && !rejects ? text : throw new CommandRejectedException(text);

        [Query]
        public string Preview(string name) => _template.Append(name);

        [Query]
        public string Greet(Ask ask) => $"{ask.Topic} for {ask.User}";

        [Query]
        public ImmutableArray<Ask> Echo(ImmutableArray<Ask> asks) => asks;
    }
}
