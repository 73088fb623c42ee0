// Goal: a receipt gives back what it was given, though parts of it share their place, and stays as small as fast awaits
// need. Method: values that differ in every field, set in both orders.
using System.Threading.Tasks;
using CoreEngine.Model;
using CoreEngine.Model.Certificates;
using CoreEngine.Model.Guarantees;
using Xunit;

namespace CoreEngine.Tests;

public sealed class ReceiptTests
{
    private static readonly LineCoordinate Place = new(1, 2, 3, 4);
    private static readonly CommitCertificate Proof = new(5, 6, 7, 8, 9, 10, 11);
    private static readonly Refusal No = new(RefusalCode.LogFull, 12, 13);

    [Fact]
    public void A_receipt_gives_back_what_it_was_given()
    {
        var idempotence = Idempotence.Idem(KeySpaces.Sessions, 14);
        var receipt = new Receipt
        {
            Outcome = Outcome.Committed,
            Coordinate = Place,
            Certificate = Proof,
            Idempotence = idempotence,
            Refusal = default,
        };
        Assert.Equal(Place, receipt.Coordinate);
        Assert.Equal(Proof, receipt.Certificate);
        Assert.Equal(default, receipt.Refusal);
        Assert.Equal(Guarantee.CommittedOnce(idempotence), receipt.Guarantee);
        Assert.Equal(Guarantee.CommittedLine, (receipt with { Idempotence = default }).Guarantee);
        Assert.All(
            [Outcome.Unknown, Outcome.Refused, Outcome.Acknowledged],
            outcome => Assert.Equal(Guarantee.Bottom, (receipt with { Outcome = outcome }).Guarantee));
        Guarantee repeat = (receipt with { IsRepeat = true }).Guarantee;
        Assert.Equal(
            (Order.StrictSerializable, Recency.Eventual, idempotence),
            (repeat.Order, repeat.Recency, repeat.Idempotence));
    }

    [Fact]
    public void Of_a_refusal_and_a_certificate_the_last_one_stays()
    {
        var refused = new Receipt { Certificate = Proof, Refusal = No };
        Assert.Equal(No, refused.Refusal);
        Assert.Equal(default, refused.Certificate);
        Assert.Equal(refused, refused with { Certificate = default });
        Assert.Equal(new Receipt { Refusal = No }, refused);

        Receipt proven = refused with { Certificate = Proof };
        Assert.Equal(Proof, proven.Certificate);
        Assert.Equal(default, proven.Refusal);
    }

    /// <summary>Up to 128 bytes the compiler copies a structure in registers.</summary>
    [Fact]
    public void A_receipt_that_is_awaited_is_copied_in_registers()
    {
        const int Count = 1000;
        ValueTask<Receipt>[] many = [];
        long bytes = AllocationMeter.Least(() => many = new ValueTask<Receipt>[Count]);
        Assert.InRange(bytes / many.Length, 1, 128);
    }
}
