<?xml version="1.0" encoding="UTF-8"?>
<Declaration xmlns="urn:wco:datamodel:WCO:DEC-DMS:2">
  <FunctionCode>9</FunctionCode>
  <FunctionalReferenceID>SAMPLE-1</FunctionalReferenceID>
  <TypeCode>IMA</TypeCode>
  <GoodsItemQuantity>1</GoodsItemQuantity>
  <TotalPackageQuantity>400</TotalPackageQuantity>
  <Declarant><ID>XX000000001</ID></Declarant>
  <GoodsShipment>
    <Consignment>
      <ContainerCode>1</ContainerCode>
      <TransportEquipment>
        <SequenceNumeric>1</SequenceNumeric>
        <CharacteristicCode>45G1</CharacteristicCode>
        <ID>MSKU1234565</ID>
      </TransportEquipment>
    </Consignment>
    <ExportCountry><ID>VN</ID></ExportCountry>
    <GovernmentAgencyGoodsItem>
      <SequenceNumeric>1</SequenceNumeric>
      <Commodity>
        <Description>Green coffee in sacks</Description>
        <Classification><ID>09011100</ID><IdentificationTypeCode>TSP</IdentificationTypeCode></Classification>
        <GoodsMeasure>
          <GrossMassMeasure unitCode="KGM">12000</GrossMassMeasure>
          <NetNetWeightMeasure unitCode="KGM">11800</NetNetWeightMeasure>
        </GoodsMeasure>
        <InvoiceLine><ItemChargeAmount currencyID="EUR">49600</ItemChargeAmount></InvoiceLine>
      </Commodity>
      <Origin><CountryCode>VN</CountryCode><TypeCode>1</TypeCode></Origin>
      <Packaging><SequenceNumeric>1</SequenceNumeric><QuantityQuantity>400</QuantityQuantity><TypeCode>BG</TypeCode></Packaging>
    </GovernmentAgencyGoodsItem>
  </GoodsShipment>
</Declaration>
